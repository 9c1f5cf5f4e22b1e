import { spawn, spawnSync } from 'node:child_process'
import { readFile, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { afterAll, expect, test } from 'vitest'
import { startRedis } from '../../bench/compare/redis-server.ts'
import { until } from '../support/until.ts'
import { assertEachRunsOnce } from './cutover.ts'
import type { Input } from './cutover.ts'
import { installPeers } from './peers.ts'
import { createFixture } from './fixture.ts'
import type { Fixture } from './fixture.ts'

const peers = await installPeers()
afterAll(() => peers[Symbol.asyncDispose]())
const bullmq = peers.load('bullmq')
const hasRedis = spawnSync('redis-server', ['--version']).status === 0

/** Starts a Redis, and saves the script of the guide as a reader would. */
async function startBullmq(fixture: Fixture) {
  const server = await startRedis()
  fixture.defer(server.close)
  const connection = new (peers.load('ioredis').Redis)(server.url, { maxRetriesPerRequest: null })
  fixture.defer(() => connection.disconnect())
  const create = (type: string, ...args: unknown[]) => {
    const instance = new bullmq[type](...args, { connection, concurrency: 4 })
    fixture.defer(() => instance.close())
    return instance
  }
  const cwd = dirname(fixture.module)
  const page = await readFile(new URL('../../docs/guide/from-bullmq.md', import.meta.url), 'utf8')
  await writeFile(join(cwd, 'move.mjs'), /^\/\/ move\.mjs.*?(?=^```)/ms.exec(page)?.[0] ?? '')
  await symlink(join(peers.folder, 'node_modules'), join(cwd, 'node_modules'))
  const env = { REDIS_URL: server.url, DATABASE_URL: fixture.url }
  const startImport = () =>
    spawn(process.execPath, ['move.mjs', 'post'], {
      cwd,
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
    })
  return { connection, create, startImport, queue: create('Queue', 'post') }
}

test.runIf(hasRedis)(
  'each job runs once while BullMQ works on Redis and the script is killed',
  async () => {
    await using fixture = await createFixture('bullmq')
    const { create, queue, startImport } = await startBullmq(fixture)
    await assertEachRunsOnce(fixture, {
      startImport,
      add: (inputs) =>
        queue.addBulk(
          inputs.map((data) => ({
            name: 'mail',
            data,
            opts: { delay: data.n % 3 === 0 ? data.n : 0, priority: data.n % 2 },
          })),
        ),
      work: (handle) =>
        create('Worker', 'post', ({ data }: { data: Input }) => handle(data)).waitUntilReady(),
    })
    expect(await queue.count()).toBe(0)
  },
)

test.runIf(hasRedis)(
  'the script keeps text, retries and schedulers, and leaves flows and bad input',
  async () => {
    await using fixture = await createFixture('bullmq')
    const { connection, create, queue, startImport } = await startBullmq(fixture)
    const startedAt = Date.now()
    const job = await queue.add(
      'mail',
      {},
      { attempts: 4, priority: 2, backoff: 600_000, timestamp: startedAt - 3_600_000 },
    )
    const worker = create('Worker', 'post', () => Promise.reject(new Error('busy')))
    await until(() => job.isDelayed())
    await worker.close()
    const payload = '{"n": 9007199254740993}'
    await connection.hset(queue.toKey(job.id), 'data', payload)
    const template = { name: 'mail', data: { n: 2 } }
    await queue.upsertJobScheduler('a', { pattern: '0 6 1 1 *', tz: 'Europe/Berlin' }, template)
    await queue.upsertJobScheduler('b', { every: 3_600_000 }, template)
    await queue.add('mail', { n: 'one' })
    const flowJob = { ...template, queueName: 'post' }
    await create('FlowProducer').add({ ...flowJob, children: [flowJob] })

    expect(await text(startImport().stdout)).toContain('moved, 3 left')
    const rows = await fixture.sql('select id, payload::text from millrace.jobs order by id')
    expect(rows).toMatchObject([{ payload }, { payload: '{"n":2}' }])
    expect(await fixture.mill.jobs.get(String(rows[0]?.['id']))).toMatchObject({
      priority: 7,
      failureLimit: 3,
      dueAt: expect.toSatisfy(
        (at: Date) => at.getTime() >= startedAt + 600_000 && at.getTime() <= Date.now() + 600_000,
      ),
    })
    expect(await fixture.mill.schedules.list()).toMatchObject([
      { name: 'post/a', timezone: 'Europe/Berlin' },
      { name: 'post/b', everyMs: 3_600_000 },
    ])
    expect(await queue.getJobSchedulers()).toEqual([])
  },
)
