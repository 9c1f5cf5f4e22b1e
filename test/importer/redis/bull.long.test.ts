import { describe, expect, test } from 'vitest'
import { decodePolicy } from '../../../src/jobs/define/policy.ts'
import { millrace } from '../../support/command-line.ts'
import { until } from '../../support/until.ts'
import { reasons } from '../fixture.ts'
import { installPeers } from '../peers.ts'
import { createRedisFixture, hasRedis } from './setup.ts'
import type { RedisFixture } from './setup.ts'

const peers = installPeers('test/importer/redis/releases')

const NEW_YEAR = { cron: '0 6 1 1 *', tz: 'Europe/Berlin' }
const HOUR_MS = 3_600_000

async function addWithBullmq({ redis }: RedisFixture, name: string): Promise<void> {
  const queue = new (peers.load('bullmq-5').Queue)(name, { connection: redis })
  await queue.add('mail', { n: 0 }, { priority: 1 })
  await queue.close()
}

describe.runIf(hasRedis)('jobs of Bull', () => {
  test('a job gets the kind of its name or queue, and one with a priority still runs first', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const { queue, create, sql, redis } = fixture
    await queue.add('mail', { n: 1 })
    await queue.add('sweep', undefined, { priority: 5 })
    await queue.add({ n: 2 }, { priority: 2 })
    const delayed = await create('Queue', ['brief']).add({}, { priority: 1, delay: HOUR_MS })
    expect(reasons(await fixture.run('--dry-run'))).toContain('no kind "post"')
    expect(await fixture.run('--kind', 'post/__default__=strict')).toMatchObject({
      code: 0,
      source: 'bull',
    })
    expect(
      await sql('select kind, priority, due_at from millrace.ready order by priority'),
    ).toMatchObject([
      { kind: 'brief', priority: 0, due_at: new Date(delayed.timestamp + HOUR_MS) },
      { kind: 'strict', priority: 1 },
      { kind: 'sweep', priority: 4 },
      { kind: 'mail', priority: 5 },
    ])
    expect((await redis.keys('*')).toSorted()).toEqual(['bull:brief:id', 'bull:post:id'])
    expect(await fixture.run()).toMatchObject({ code: 0, moved: 0 })
  })

  test('a job that has failed keeps its attempts, backoff, timeout and jobId', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const { queue, sql } = fixture
    const backoff = { type: 'exponential', delay: HOUR_MS }
    await queue.add('mail', { n: 1 }, { attempts: 4, backoff, timeout: 9_000, jobId: 'order:id' })
    const job = await queue.getNextJob()
    expect(reasons(await fixture.run())).toBe('post 1 running now')
    await job.moveToFailed(new Error('busy'))
    expect(await fixture.run()).toMatchObject({ code: 0, moved: 1 })
    const [row] = await sql('select options::text from millrace.jobs')
    expect(decodePolicy(String(row?.['options']))).toMatchObject({
      failures: 3,
      timeoutMs: 9_000,
      backoff: { baseMs: 3 * HOUR_MS, factor: 7 / 3 },
    })
    expect(await sql('select dedup_key from millrace.ready')).toEqual([{ dedup_key: 'order:id' }])
  })

  test('after a kill, the jobs of a paused queue return in the order of their priorities', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const { queue, redis } = fixture
    await queue.pause()
    for (const options of [{}, {}, { priority: 3 }, { delay: HOUR_MS }])
      await queue.add('mail', { n: 1 }, options)
    await fixture.killAt('after hold', '--ignore', 'pause')
    for (const priority of [1, 3, 0]) await queue.add('mail', { n: 2 }, { priority })
    expect(reasons(await fixture.run())).toContain('post 7 the queue is paused')
    await queue.resume()
    expect((await redis.lrange('bull:post:wait', 0, -1)).toReversed().join('')).toBe('536127')
    expect(await redis.zrange('bull:post:priority', 0, -1)).toEqual(['5', '3', '6'])
    expect(await queue.getDelayedCount()).toBe(1)
  })

  test('a job that takes the id of a removed, held job moves too', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const job = await fixture.queue.add('mail', { n: 1 }, { jobId: 'a' })
    await fixture.killAt('before release')
    await job.remove()
    await fixture.queue.add('mail', { n: 2 }, { jobId: 'a' })
    expect(await fixture.run()).toMatchObject({ code: 0, moved: 1 })
    expect(await fixture.inputs()).toEqual([{ n: 1 }, { n: 2 }])
  })

  test('a job that the limiter has delayed needs a rate, and delays no job after it has moved', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const queue = fixture.create('Queue', ['api'], { limiter: { max: 1, duration: HOUR_MS } })
    for (const n of [1, 2]) await queue.add('mail', { n })
    await (await queue.moveToActive()).moveToCompleted(null, false, true)
    await queue.moveToActive()
    await fixture.redis.del('bull:api:limiter')
    expect(reasons(await fixture.run())).toContain('a rate limit')
    expect(await fixture.run('--kind', 'api=call')).toMatchObject({ code: 0, moved: 1 })
    await queue.add('mail', { n: 3 })
    expect((await queue.moveToActive())?.data).toEqual({ n: 3 })
  })

  test('the jobs of the other library or of an ambiguous prefix are counted, and move when named', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const asBullmq = (...args: string[]) => millrace([...fixture.args.with(1, 'bullmq'), ...args])
    await fixture.queue.add('mail', { n: 1 })
    await fixture.create('Queue', ['eu:post']).add('mail', { n: 2 })
    await addWithBullmq(fixture, 'new')
    expect(await asBullmq('--dry-run')).toMatchObject({
      code: 1,
      out: expect.stringMatching(/import bull,.*1 would move, 2 left/s),
    })
    expect(reasons(await fixture.run())).toMatch(/^eu:post 1 .*colon.*\nnew 1 belongs to BullMQ/)
    expect(await fixture.run('--only', 'eu:post')).toMatchObject({ code: 0, moved: 1 })
    expect(await asBullmq()).toMatchObject({ code: 0 })
    expect(await fixture.inputs()).toHaveLength(3)
  })
})

describe.runIf(hasRedis)('repeatable jobs of Bull', () => {
  test('each continues at its next time and in its zone, with its end, unless it has no zone', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const { queue, mill } = fixture
    const repeats = {
      cron: { ...NEW_YEAR, cron: '30 0 6 1 1 *' },
      end: { ...NEW_YEAR, endDate: '2100-01-01' },
      every: { every: 1_000 * HOUR_MS },
      limit: { ...NEW_YEAR, limit: 3 },
      local: { cron: NEW_YEAR.cron },
      start: { ...NEW_YEAR, startDate: '2100-01-01' },
      utc: { cron: NEW_YEAR.cron, utc: true },
    }
    const times = []
    for (const [jobId, repeat] of Object.entries(repeats))
      times.push((await queue.add({}, { repeat, jobId })).opts.prevMillis)
    const run = (...args: string[]) => fixture.run('--kind', 'post=sweep', ...args)
    const staying = (await run()).schedules.filter(({ outcome }) => outcome === 'stays')
    expect(staying.map(({ name }) => name)).toEqual(['post/default/local'])
    expect(await queue.getDelayedCount()).toBe(1)
    expect(await run('--timezone', 'Asia/Tokyo')).toMatchObject({ code: 0 })
    expect((await mill.schedules.list()).map(({ nextFireAt }) => Number(nextFireAt))).toEqual(times)
    expect(await mill.schedules.overview(['post/default/end', 'post/default/limit'])).toMatchObject(
      [{ endAt: new Date('2100-01-01') }, { maxJobs: 3 }],
    )
    const hours = ['cron', 'local', 'utc'].map(async (id) =>
      (await mill.schedules.next(`post/default/${id}`, 2))[1]?.getUTCHours(),
    )
    expect(await Promise.all(hours)).toEqual([5, 21, 6])
    expect([await fixture.redis.keys('*repeat*'), await fixture.inputs()]).toEqual([[], []])
  })

  test('one in a queue that BullMQ uses too does not end', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    await fixture.queue.add('sweep', {}, { repeat: NEW_YEAR })
    await addWithBullmq(fixture, 'post')
    const { out } = await millrace(fixture.args.with(1, 'bullmq'))
    expect(out).toMatch(/priority 1 becomes 6.*post\/sweep: moved.*Jobs: 1 moved, 0 left/s)
  })

  test('one that a live worker fires continues after the last time that it has run', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const times: number[] = []
    const worker = fixture.create('Worker', [
      'post',
      async ({ opts }: { opts: { prevMillis: number } }) => times.push(opts.prevMillis),
    ])
    await fixture.queue.add('sweep', {}, { repeat: { every: 1_000 } })
    await until(() => times.length > 0)
    await fixture.killAt('after hold')
    await until(async () => (await fixture.run()).code === 0)
    await worker.close()
    expect(Number((await fixture.mill.schedules.list())[0]?.nextFireAt)).toBeGreaterThan(
      Math.max(...times),
    )
    expect([
      await fixture.queue.getRepeatableCount(),
      await fixture.queue.count(),
      await fixture.inputs(),
    ]).toEqual([0, 0, []])
  })

  test('a job that has stalled before it created its successor stays', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const job = await fixture.queue.add('sweep', {}, { repeat: NEW_YEAR })
    await job.promote()
    await fixture.redis.hset(`bull:post:${job.id}`, 'processedOn', 1)
    expect(reasons(await fixture.run())).toContain('the repeat continues only if')
    await fixture.queue.getNextJob()
    expect((await fixture.run()).schedules).toMatchObject([{ outcome: 'moves' }])
  })

  test('one that returns during the import is reported as left', async () => {
    await using fixture = await createRedisFixture(peers, '4')
    const register = () => fixture.queue.add('sweep', {}, { repeat: NEW_YEAR })
    await register()
    const importer = await fixture.stopAt('after release')
    await register()
    importer.resume()
    expect(await importer.result).toMatchObject({
      code: 1,
      out: expect.stringContaining('post/sweep: left'),
    })
  })
})
