import { once } from 'node:events'
import { mkdir, rm, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { createServer } from 'node:tls'
import { migrations } from 'millrace'
import { describe, expect, test } from 'vitest'
import { millrace, millraceProcess } from '../../support/command-line.ts'
import { until } from '../../support/until.ts'
import { reasons } from '../fixture.ts'
import { installPeers } from '../peers.ts'
import { createRedisFixture, hasRedis } from './setup.ts'
import type { RedisFixture } from './setup.ts'

const peers = installPeers('test/importer/redis/releases')

const add = ({ queue }: RedisFixture, length: number): Promise<unknown> =>
  queue.addBulk(Array.from({ length }, (_, n) => ({ name: 'mail', data: { n } })))

describe.runIf(hasRedis).each(['5', '6'] as const)('BullMQ %s', (release) => {
  test('if the database refuses the jobs, they are back in Redis as they were', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { queue, redis } = fixture
    const options = [{}, {}, { priority: 3 }, { delay: 1e9, deduplication: { id: 'k', ttl: 1e9 } }]
    for (const each of options) await queue.add('mail', { n: 1 }, each)
    const state = () =>
      Promise.all([
        redis.lrange('bull:post:wait', 0, -1),
        ...['prioritized', 'delayed', 'waiting-children'].map((set) =>
          redis.zrange(`bull:post:${set}`, 0, -1, 'WITHSCORES'),
        ),
        redis.hgetall('bull:post:4'),
        redis.get('bull:post:de:k'),
      ])
    const before = await state()
    await fixture.sql('alter table millrace.jobs add constraint refused check (false)')
    await expect(fixture.run()).rejects.toThrow('refused')
    expect(await state()).toEqual(before)
    expect(await redis.pttl('bull:post:de:k')).toBeGreaterThan(0)
  })

  test('a job that changes after it was read does not move with its old input', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { queue, create } = fixture
    await add(fixture, 4)
    const importer = await fixture.stopAt('before hold')
    await create('Worker', ['post', null]).getNextJob('token')
    await (await queue.getJob('2')).updateData({ n: 7 })
    await queue.remove('3')
    importer.resume()
    expect((await importer.result).out).toContain('1 moved, 3 left')
    await fixture.run()
    expect(await fixture.inputs()).toEqual([{ n: 7 }, { n: 3 }])
  })

  test('what a producer adds for the id or the key of a held job is not lost', async () => {
    await using fixture = await createRedisFixture(peers, release)
    const { queue } = fixture
    const debounced = { delay: 1e9, deduplication: { id: 'k', replace: true } }
    await queue.add('mail', { n: 1 }, { jobId: 'a' })
    await queue.add('mail', { n: 2 }, debounced)
    const importer = await fixture.stopAt('before release')
    await queue.removeOrphanedJobs()
    expect(await queue.remove('a')).toBe(1)
    await queue.add('mail', { n: 3 }, { jobId: 'a' })
    await queue.add('mail', { n: 4 }, debounced)
    importer.resume()
    expect(await importer.result).toMatchObject({
      code: 1,
      out: expect.stringContaining('2  added or changed during the import'),
    })
    expect(await fixture.run()).toMatchObject({ code: 0, moved: 2 })
    expect(await fixture.inputs()).toHaveLength(4)
  })
})

describe.runIf(hasRedis)('the command', () => {
  test('an import that loses Redis says that jobs are held, and the next one releases them', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    await add(fixture, 3)
    const importer = await fixture.stopAt('before release')
    importer.cut()
    expect(await importer.result).toMatchObject({
      code: 3,
      err: expect.stringContaining('"post" may still be held'),
    })
    expect(reasons(await fixture.run('--dry-run'))).toContain('3 held by an import')
    const { code, warnings } = await fixture.run()
    expect([code, warnings[0]]).toEqual([0, expect.stringContaining('3. They had moved')])
    expect(await fixture.inputs()).toHaveLength(3)
  })

  test('an import that loses its transaction puts the jobs back', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    await add(fixture, 3)
    const importer = await fixture.stopAt('after hold')
    await fixture.sql(
      `select pg_terminate_backend(pid, 10000) from pg_stat_activity where datname = current_database() and state = 'idle in transaction'`,
    )
    importer.resume()
    expect((await importer.result).code).toBeGreaterThan(2)
    expect([await fixture.queue.getWaitingCount(), await fixture.inputs()]).toEqual([3, []])
  })

  test('Ctrl-C ends the import after its batch, with a report', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    await add(fixture, 450)
    const importer = await fixture.stopAt('after hold')
    let isWarned = false
    importer.child.stderr?.once('readable', () => (isWarned = true))
    importer.child.kill('SIGINT')
    await until(() => isWarned)
    importer.resume()
    const { code, out } = await importer.result
    expect([code, out]).toEqual([1, expect.stringContaining('200 moved, 250 left')])
    expect(await fixture.queue.getWaitingCount()).toBe(250)
  })

  test('a second importer leaves the batch of a live one alone', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    await add(fixture, 250)
    const first = await fixture.stopAt('after hold')
    expect(await fixture.run()).toMatchObject({ code: 1, moved: 50, left: 200 })
    first.resume()
    expect((await first.result).code).toBe(0)
    expect([await fixture.queue.count(), (await fixture.inputs()).length]).toEqual([0, 250])
  })

  test('jobs that an import into another schema has held move only with --ignore held', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    await using other = migrations(fixture.url, { schema: 'other' })
    await other.up()
    await add(fixture, 2)
    await fixture.killAt('before release', '--schema', 'other')
    expect(reasons(await fixture.run())).toMatch(/2 held .* another database .* --ignore held/)
    expect(await fixture.run('--ignore', 'held')).toMatchObject({ code: 0, moved: 2 })
  })

  test('a queue of several pages moves in its order', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    const numbers = Array.from({ length: 10_100 }, (_, n) => n)
    const moving = numbers.filter((n) => n % 3 === 0)
    await fixture.queue.addBulk(
      numbers.map((n) => ({ name: n % 3 === 0 ? 'mail' : 'x', data: { n } })),
    )
    expect(await fixture.run()).toMatchObject({ moved: 3_367, left: 6_733 })
    expect(await fixture.inputs()).toEqual(moving.map((n) => ({ n })))
    expect((await fixture.redis.lrange('bull:post:wait', 0, -1)).toReversed()).toEqual(
      numbers.filter((n) => n % 3 !== 0).map((n) => String(n + 1)),
    )
  })

  test('a prefix or a queue that does not exist is an error that names those that do', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    await fixture.create('Queue', ['orders'], { prefix: '{shop}:eu*' }).add('mail', { n: 1 })
    await fixture.redis.mset('cache:page:meta', 'not a queue')
    const known = 'It has post (prefix "bull"); orders (prefix "{shop}:eu*").'
    for (const args of [
      ['--from-prefix', 'shop'],
      ['--only', 'orders'],
    ]) {
      const { code, err } = await millrace([...fixture.args, ...args])
      expect([code, err]).toEqual([2, expect.stringContaining(known)])
    }
    expect((await fixture.run()).warnings).toEqual([expect.stringContaining('orders (prefix')])
    expect(await fixture.run('--from-prefix', '{shop}:eu*')).toMatchObject({ code: 0, moved: 1 })
  })

  test('the keys of other applications do not matter, but an unreadable queue does', async () => {
    await using fixture = await createRedisFixture(peers, '6')
    const { redis, create } = fixture
    await create('Queue', ['post'], { prefix: 'app' }).add('mail', { n: 1 })
    await redis.mset(
      'cache:page:meta',
      'x',
      'app:page:meta',
      'x',
      'app:user:id',
      1,
      'app:user:active',
      1,
    )
    await redis.acl('SETUSER', 'ada', 'on', '>secret', '~app:post:*', '+@all')
    const run = (...args: string[]) => fixture.run('--from-prefix', 'app', '--dry-run', ...args)
    const asAda = ['--redis', fixture.redisUrl.replace('//', '//ada:secret@')]
    for (const args of [[], asAda]) expect(await run(...args)).toMatchObject({ code: 0, moved: 1 })
    await create('Queue', ['theirs'], { prefix: 'app' }).add('mail', { n: 2 })
    await expect(run(...asAda)).rejects.toThrow(/app:theirs.*--only/)
    await redis.acl('LOG', 'RESET')
    expect(await run(...asAda, '--only', 'post')).toMatchObject({ code: 0, moved: 1 })
    expect(await redis.acl('LOG')).toEqual([])
  })

  test.each(['ioredis', 'redis'])(
    'with %s, the error for a TLS port suggests rediss://',
    async (client) => {
      await using fixture = await createRedisFixture(peers, '6')
      await keepOnlyClient(fixture, client)
      const server = createServer().listen(0, '127.0.0.1')
      fixture.defer(() => server.close())
      await once(server, 'listening')
      const url = `redis://127.0.0.1:${Object(server.address()).port}`
      const { code, err } = await millraceProcess([...fixture.args, '--redis', url])
      expect([code, err]).toEqual([3, expect.stringContaining('write rediss://')])
    },
  )

  test.each(['ioredis', 'redis'])(
    'with %s it logs in, and never prints the password',
    async (client) => {
      await using fixture = await createRedisFixture(peers, '6')
      await keepOnlyClient(fixture, client)
      await add(fixture, 1)
      await fixture.redis.config('SET', 'requirepass', 'hunter2/')
      const { host } = new URL(fixture.redisUrl)
      const results = []
      for (const rest of [`hunter2@${host}`, `hunter2%2F@${host}/99`, `hunter2%2F@${host}`])
        results.push(await millraceProcess([...fixture.args, '--redis', `redis://:${rest}`]))
      expect(results).toMatchObject([
        { code: 3, err: expect.stringContaining('WRONGPASS') },
        { code: 3, err: expect.stringContaining('out of range') },
        { code: 0, out: expect.stringContaining(`bullmq, redis://${host}, prefix bull`) },
      ])
      expect(JSON.stringify(results)).not.toContain('hunter2')
      expect(await fixture.inputs()).toHaveLength(1)
    },
  )
})

test.runIf(hasRedis).each([
  ['4.18.0', 'it needs BullMQ 5 or 6'],
  ['6.0.0', 'npm install ioredis'],
])('BullMQ %s without a client is refused', async (version, message) => {
  await using fixture = await createRedisFixture(peers, '6')
  await replaceBullmq(fixture, version)
  const { code, err } = await millraceProcess(fixture.args)
  expect([code, err]).toEqual([2, expect.stringContaining(message)])
})

/** Leaves the application a BullMQ that has only a version. Returns the folder of its packages. */
async function replaceBullmq({ module }: RedisFixture, version: string): Promise<string> {
  const modules = join(dirname(module), 'node_modules')
  await rm(join(modules, 'bullmq'))
  await mkdir(join(modules, 'bullmq'))
  await writeFile(join(modules, 'bullmq', 'package.json'), JSON.stringify({ version }))
  return modules
}

async function keepOnlyClient(fixture: RedisFixture, client: string): Promise<void> {
  const modules = await replaceBullmq(fixture, '6.0.0')
  await symlink(join(peers.folder, 'node_modules', client), join(modules, client))
}
