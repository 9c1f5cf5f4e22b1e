// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>(), dedup: (name) => name })
const digest = defineJob('digest', { input: typed<string>() })

test('lists workers of all processes, each with its limits and its running jobs', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  using runs = gate()
  const { id } = await t.mill.enqueue(visit, 'ada')
  const worker = other.mill
    .worker({ queues: { default: 3, 'tenant-*': 9 }, concurrency: 5 })
    .handle(visit, runs.enter)
    .handle(digest, runs.enter, { concurrency: 2 })
  await worker.start()
  await until(() => runs.now === 1)
  await until(async () => (await t.mill.workers.list())[0]?.concurrency === 5)
  const [listed, ...others] = await t.mill.workers.list()
  expect(others).toEqual([])
  expect(listed).toMatchObject({
    isAlive: true,
    busy: 1,
    queues: [
      { name: 'default', limit: 3 },
      { name: 'tenant-*', limit: 9 },
    ],
    kinds: [
      { name: 'visit', limit: null },
      { name: 'digest', limit: 2 },
    ],
    running: [{ id, kind: 'visit', state: 'running', dedupKey: 'ada', worker: listed?.id }],
  })
  expect(listed?.running[0]).not.toHaveProperty('input')
  expect(listed?.running[0]?.leaseEndsAt.getTime()).toBeGreaterThan(Date.now())
})

test('a worker that stopped reporting is not alive, and leaves the list after a day', async () => {
  await using t = await manualSetup()
  const report = (name: string, age: string) =>
    t.sql.query(
      `insert into workers values ($1, $2, $2::timestamptz - $3::interval, 10, 0, '{"*":null}', '{}')`,
      [name, new Date(t.clock.now()), age],
    )
  await report('gone for minutes', '121 seconds')
  await report('gone for hours', '5 hours')
  await report('forgotten', '25 hours')
  await report('b', '1 second')
  await report('a', '119 seconds')
  const workers = await t.mill.workers.list()
  expect(workers.map(({ id, isAlive }) => [id, isAlive])).toEqual([
    ['a', true],
    ['b', true],
    ['gone for minutes', false],
    ['gone for hours', false],
  ])
})

test.each([
  { outcome: 'retried', failures: 10 },
  { outcome: 'dead', failures: 1 },
])(
  'a killed worker is unresponsive from the expiry of its lease until it reports, if its job is $outcome',
  async ({ failures }) => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(digest, 'x', { retry: { failures } })
    await t.mill.claim({ kinds: [digest], lease: '10s' })
    await t.sql.query(`update leases set worker = 'killed'`)
    await t.sql.query(`insert into workers values ('killed', $1, $1, 10, 1, '{"*":null}', '{}')`, [
      new Date(t.clock.now()),
    ])
    const killed = async () => (await t.mill.workers.list()).find((each) => each.id === 'killed')
    expect(await killed()).not.toHaveProperty('isUnresponsive')

    t.clock.advance(15_000)
    expect(await killed()).toMatchObject({ isAlive: true, isUnresponsive: true, busy: 1 })
    const other = t.mill.worker().handle(visit, () => undefined)
    await other.start()
    await until(async () => (await t.mill.jobs.get(id))?.state !== 'running')
    await other.stop()
    expect(await killed()).toMatchObject({ isAlive: true, isUnresponsive: true, busy: 0 })

    t.clock.advance(1_000)
    await t.sql.query('update workers set seen_at = $1', [new Date(t.clock.now())])
    expect(await killed()).not.toHaveProperty('isUnresponsive')
  },
)

test('a worker that has claimed a job since its lease expired is responsive', async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(digest, ['old', 'new'])
  await t.mill.claim({ kinds: [digest], lease: '10s' })
  await t.sql.query(
    `insert into workers select worker, started_at, started_at, 10, 1, '{}', '{}' from leases`,
  )
  t.clock.advance(10_500)
  expect(await t.mill.workers.list()).toMatchObject([{ isUnresponsive: true }])
  await t.mill.claim({ kinds: [digest], lease: '10s' })
  expect((await t.mill.workers.list())[0]).not.toHaveProperty('isUnresponsive')
})

test('a client that claims manually is listed while it has jobs', async () => {
  await using t = await setup()
  await t.mill.enqueueMany(digest, ['one', 'two'])
  const jobs = await t.mill.claim({ kinds: [digest], limit: 2 })
  const [listed] = await t.mill.workers.list()
  expect(listed).toMatchObject({ isAlive: true, concurrency: 0, busy: 2, queues: [], kinds: [] })
  expect(listed?.running.map(({ id }) => id).toSorted()).toEqual(
    jobs.map(({ id }) => id).toSorted(),
  )
  await Promise.all(jobs.map((job) => job.complete()))
  expect(await t.mill.workers.list()).toEqual([])
})

test('of a worker with many jobs the oldest hundred are listed', async () => {
  await using t = await setup()
  await t.mill.enqueueMany(
    digest,
    Array.from({ length: 150 }, (_, number) => String(number)),
  )
  const jobs = await t.mill.claim({ kinds: [digest], limit: 150 })
  await t.sql.query(
    `update leases set started_at = started_at - interval '1 hour' where job_id = $1`,
    [jobs[149]?.id],
  )
  const [listed] = await t.mill.workers.list()
  expect(listed?.busy).toBe(150)
  expect(listed?.running).toHaveLength(100)
  expect(listed?.running[0]?.id).toBe(jobs[149]?.id)
})
