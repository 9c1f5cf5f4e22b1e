import { Client } from 'pg'
import { expect, test } from 'vitest'
import { until } from '../support/until.ts'
import { assertEachRunsOnce } from './cutover.ts'
import type { Input } from './cutover.ts'
import { installPeers } from './peers.ts'
import { createFixture, reasons } from './fixture.ts'
import type { Fixture } from './fixture.ts'

const peers = installPeers()
const bullmq = peers.load('bullmq')

async function startBullmq(fixture: Fixture) {
  const client = new Client(fixture.url)
  await client.connect()
  fixture.defer(() => client.end())
  await bullmq.runMigrations(client)
  const connection = { connectionString: fixture.url, max: 4 }
  const create = (type: string, ...args: unknown[]) => {
    const instance = new bullmq[type](
      ...args,
      { connection, concurrency: 4 },
      bullmq.createPostgresBackend,
    )
    fixture.defer(() => instance.close())
    return instance
  }
  return { client, create, queue: create('Queue', 'post') }
}

test('each job runs once while BullMQ works and importers are killed', async () => {
  await using fixture = await createFixture('bullmq')
  const { create, queue } = await startBullmq(fixture)
  await assertEachRunsOnce(fixture, {
    add: (inputs) =>
      queue.addBulk(
        inputs.map((data) => ({
          name: 'mail',
          data,
          opts: { delay: data.n % 3 === 0 ? data.n : 0 },
        })),
      ),
    work: (handle) =>
      create('Worker', 'post', ({ data }: { data: Input }) => handle(data)).waitUntilReady(),
  })
})

test('a job keeps its retry and its key, and stays while a producer has that key', async () => {
  await using fixture = await createFixture('bullmq')
  const { client, create, queue } = await startBullmq(fixture)
  const job = await queue.add(
    'mail',
    { n: 1 },
    {
      attempts: 4,
      priority: 2,
      backoff: { type: 'exponential', delay: 600_000 },
      deduplication: { id: 'k' },
      removeOnFail: { age: 77 },
    },
  )
  const worker = create('Worker', 'post', () => Promise.reject(new Error('busy')))
  await until(() => job.isDelayed())
  await worker.close()
  const [old] = await fixture.sql('select process_at_ms from bullmq.job')
  await client.query('begin; select from bullmq.dedup for update')
  expect(reasons(await fixture.run())).toContain('in use')
  await client.query('commit')
  expect(await fixture.run()).toMatchObject({ code: 0, moved: 1 })
  const [row] = await fixture.sql('select id, options::text from millrace.jobs')
  expect(row?.['options']).toMatch(/1200000.*77000/)
  expect(await fixture.mill.jobs.get(String(row?.['id']))).toMatchObject({
    kind: 'mail',
    priority: 7,
    failureLimit: 3,
    dedupKey: 'k',
    dueAt: new Date(Number(old?.['process_at_ms'])),
  })
  expect(await fixture.sql('select from bullmq.dedup')).toEqual([])
})

test('flows stay, and so do paused and limited queues unless the user ignores that', async () => {
  await using fixture = await createFixture('bullmq')
  const { create, queue } = await startBullmq(fixture)
  await create('FlowProducer').add({
    name: 'a',
    queueName: 'flow',
    children: [{ name: 'b', queueName: 'flow' }],
  })
  const limited = create('Queue', 'limited')
  await limited.setGlobalConcurrency(1)
  await queue.pause()
  for (const each of [queue, limited]) await each.add('mail', {})
  expect(reasons(await fixture.run())).toMatch(
    /flow 2 part of a flow.*\nlimited 1 .*limits\npost 1 .*pause/,
  )
  const report = await fixture.run('--ignore', 'pause,limits')
  expect(report).toMatchObject({ moved: 2, left: 2 })
  expect(report.warnings[0]).toContain('limited and post get one kind')
})

test('the jobs of a limited queue move to a kind that declares such a limit', async () => {
  await using fixture = await createFixture('bullmq')
  const { create, queue } = await startBullmq(fixture)
  await queue.setGlobalConcurrency(3)
  const [rated, limited] = [create('Queue', 'rated'), create('Queue', 'limited')]
  await rated.setGlobalRateLimit(100, 60_000)
  await rated.upsertJobScheduler('a', { every: 3_600_000 }, { name: 'call' })
  const first = await limited.add('call', {})
  const worker = new bullmq.Worker(
    'limited',
    () => Promise.resolve(),
    { connection: { connectionString: fixture.url }, limiter: { max: 1, duration: 3_600_000 } },
    bullmq.createPostgresBackend,
  )
  await until(() => first.isCompleted()).finally(() => worker.close())
  for (const each of [queue, rated, limited])
    for (const name of ['call', 'sync']) await each.add(name, {})

  const report = await fixture.run(fixture.module)
  expect(report).toMatchObject({ moved: 3, left: 3, schedules: [{ outcome: 'moves' }] })
  expect(reasons(report).split('\n')).toEqual(
    [
      /^limited 1 .*a rate limit.*limits: { rate: { limit: <max>, per: <duration> } }/,
      /^post 1 .*a global concurrency.*limits: { concurrency: 3 }/,
      /^rated 1 .*limits: { rate: { limit: 100, per: 60000 } }/,
    ].map((line) => expect.stringMatching(line)),
  )
})

test('a scheduler continues at its next time, and its next job is not moved as well', async () => {
  await using fixture = await createFixture('bullmq')
  const { queue } = await startBullmq(fixture)
  const template = { name: 'mail', data: { n: 1 } }
  await queue.upsertJobScheduler('a', { every: 3_600_000 }, template)
  await queue.upsertJobScheduler('b', { pattern: '0 6 1 1 *', tz: 'Europe/Berlin' }, template)
  await queue.upsertJobScheduler('c', { pattern: '0 6 1 1 *' }, template)
  await queue.upsertJobScheduler('d', { every: 3_600_000, limit: 3 }, template)
  const old = await fixture.sql('select next_run_ms from bullmq.scheduler order by scheduler_id')
  const { schedules } = await fixture.run()
  expect(schedules.map(({ outcome }) => outcome)).toEqual(['moves', 'moves', 'stays', 'moves'])
  expect(await fixture.run('--timezone', 'UTC')).toMatchObject({ code: 0 })
  expect((await fixture.mill.schedules.list()).map(({ nextFireAt }) => Number(nextFireAt))).toEqual(
    old.map((row) => Number(row['next_run_ms'])),
  )
  expect(await fixture.sql('select from bullmq.job union all select from millrace.jobs')).toEqual(
    [],
  )
  expect(await queue.getJobSchedulers()).toEqual([])
})

test('a scheduler with an end gets the jobs that it had left', async () => {
  await using fixture = await createFixture('bullmq')
  const { queue } = await startBullmq(fixture)
  const [every, endDate] = [3_600_000, new Date('2100-01-01')]
  const first = await queue.upsertJobScheduler('a', { every, limit: 3 }, { name: 'sweep' })
  const worker = new bullmq.Worker(
    queue.name,
    () => Promise.resolve(),
    { connection: { connectionString: fixture.url } },
    bullmq.createPostgresBackend,
  )
  await until(() => first.isCompleted()).finally(() => worker.close())
  await queue.upsertJobScheduler('b', { every, endDate }, { name: 'sweep' })
  expect(await fixture.run()).toMatchObject({ code: 0 })
  expect(await fixture.mill.schedules.list()).toMatchObject([
    { maxJobs: 2, overlap: 'skip' },
    { endAt: endDate },
  ])
  expect(await fixture.mill.schedules.next(`${queue.name}/a`)).toHaveLength(2)
})
