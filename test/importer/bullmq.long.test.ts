import { Client } from 'pg'
import { afterAll, expect, test } from 'vitest'
import { until } from '../support/until.ts'
import { assertEachRunsOnce } from './changeover.ts'
import type { Input } from './changeover.ts'
import { installPeers } from './peers.ts'
import { createScene, reasons } from './scene.ts'
import type { Scene } from './scene.ts'

const peers = await installPeers()
afterAll(() => peers[Symbol.asyncDispose]())
const bullmq = peers.load('bullmq')

async function startBullmq(scene: Scene) {
  const client = new Client(scene.url)
  await client.connect()
  scene.defer(() => client.end())
  await bullmq.runMigrations(client)
  const connection = { connectionString: scene.url, max: 4 }
  const create = (type: string, ...given: unknown[]) => {
    const made = new bullmq[type](
      ...given,
      { connection, concurrency: 4 },
      bullmq.createPostgresBackend,
    )
    scene.defer(() => made.close())
    return made
  }
  return { client, create, queue: create('Queue', 'post') }
}

test('each job runs once while BullMQ works and importers are killed', async () => {
  await using scene = await createScene('bullmq')
  const { create, queue } = await startBullmq(scene)
  await assertEachRunsOnce(scene, {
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
  await using scene = await createScene('bullmq')
  const { client, create, queue } = await startBullmq(scene)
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
  const [old] = await scene.sql('select process_at_ms from bullmq.job')
  await client.query('begin; select from bullmq.dedup for update')
  expect(reasons(await scene.run())).toContain('in use')
  await client.query('commit')
  expect(await scene.run()).toMatchObject({ code: 0, moved: 1 })
  const [row] = await scene.sql('select id, options::text from millrace.jobs')
  expect(row?.['options']).toMatch(/1200000.*77000/)
  expect(await scene.mill.jobs.get(String(row?.['id']))).toMatchObject({
    kind: 'mail',
    priority: 7,
    failureLimit: 3,
    dedupKey: 'k',
    dueAt: new Date(Number(old?.['process_at_ms'])),
  })
  expect(await scene.sql('select from bullmq.dedup')).toEqual([])
})

test('flows stay, and so do paused and limited queues unless the user ignores that', async () => {
  await using scene = await createScene('bullmq')
  const { create, queue } = await startBullmq(scene)
  await create('FlowProducer').add({
    name: 'a',
    queueName: 'flow',
    children: [{ name: 'b', queueName: 'flow' }],
  })
  const limited = create('Queue', 'limited')
  await limited.setGlobalConcurrency(1)
  await queue.pause()
  for (const each of [queue, limited]) await each.add('mail', {})
  expect(reasons(await scene.run())).toMatch(
    /flow 2 part of a flow.*\nlimited 1 .*limits\npost 1 .*pause/,
  )
  const report = await scene.run('--ignore', 'pause,limits')
  expect(report).toMatchObject({ moved: 2, left: 2 })
  expect(report.warnings[0]).toContain('limited and post get one kind')
})

test('a scheduler continues at its next time, and its next job is not moved as well', async () => {
  await using scene = await createScene('bullmq')
  const { queue } = await startBullmq(scene)
  const template = { name: 'mail', data: { n: 1 } }
  await queue.upsertJobScheduler('a', { every: 3_600_000 }, template)
  await queue.upsertJobScheduler('b', { pattern: '0 6 1 1 *', tz: 'Europe/Berlin' }, template)
  await queue.upsertJobScheduler('c', { pattern: '0 6 1 1 *' }, template)
  await queue.upsertJobScheduler('d', { every: 3_600_000, limit: 3 }, template)
  const old = await scene.sql('select next_run_ms from bullmq.scheduler order by scheduler_id')
  const { schedules } = await scene.run()
  expect(schedules.map(({ outcome }) => outcome)).toEqual(['moves', 'moves', 'stays', 'stays'])
  expect(await scene.run('--timezone', 'UTC', '--ignore', 'ends')).toMatchObject({ code: 0 })
  expect((await scene.mill.schedules.list()).map(({ nextFireAt }) => Number(nextFireAt))).toEqual(
    old.map((row) => Number(row['next_run_ms'])),
  )
  expect(await scene.sql('select from bullmq.job union all select from millrace.jobs')).toEqual([])
  expect(await queue.getJobSchedulers()).toEqual([])
})
