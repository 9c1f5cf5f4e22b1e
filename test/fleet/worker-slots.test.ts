// @module-tag slow
import { setTimeout as pause } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { defineJob } from '../../src/index.ts'
import { Quota, Share } from '../../src/worker/claim/capacity/quota.ts'
import { proxyTo } from '../support/proxy.ts'
import { runSql } from '../support/sql.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { freshMember, setupFleet } from './setup.ts'
import { fill, holdRuns, stoppedClock, task } from './worker-setup.ts'

/** Nothing public shows that a member has noticed its job, and waits for a slot or cap. */
function watchWaiters(): (count: number) => Promise<unknown> {
  const spy = vi.spyOn(Quota.prototype, 'distribute')
  onTestFinished(() => spy.mockRestore())
  return (count) =>
    until(() =>
      spy.mock.contexts.some((each) => each instanceof Quota && each.waiters.size === count),
    )
}

test('one member may use all slots, and freed ones go to the member with the fewest jobs', async () => {
  const fleet = await setupFleet({}, stoppedClock())
  const [runs, untilWaiting] = [holdRuns(), watchWaiters()]
  await fill(fleet, 'acme', 50)
  const worker = fleet.worker({ concurrency: 6 }).handle(task, runs.handler)
  await worker.start()
  await runs.untilStarted(6)
  await fill(fleet, 'globex', 50)
  for (let count = 7; count <= 10; count += 1) {
    await untilWaiting(2)
    runs.endOne()
    await runs.untilStarted(count)
    expect(worker.running).toHaveLength(6)
  }
  expect(runs.started.slice(6)).toEqual(['globex', 'globex', 'globex', 'acme'])
})

test("another member's job starts before prefetched ones", async () => {
  const members = { acme: await freshMember(), globex: await freshMember() }
  const fleet = await setupFleet({ members }, stoppedClock())
  const [runs, untilWaiting] = [holdRuns(), watchWaiters()]
  const { database, schema } = members.acme
  await fill(fleet, 'acme', 100)
  let calls = 0
  await fleet
    .worker({ concurrency: 1, ahead: 20 })
    .handle(task, (input, run) => ((calls += 1) > 10 ? runs.handler(input, run) : undefined))
    .start()
  await runs.untilStarted(1)
  await until(async () => (await runSql(database, `select from ${schema}.ready`)).length < 85)
  await fill(fleet, 'globex', 1)
  await untilWaiting(2)
  runs.endOne()
  await runs.untilStarted(2)
  expect(runs.started).toEqual(['acme', 'globex'])
})

test('ahead is a total', async () => {
  const members = { acme: await freshMember(), globex: await freshMember() }
  const fleet = await setupFleet({ members }, stoppedClock())
  const runs = holdRuns()
  for (const name of ['acme', 'globex']) await fill(fleet, name, 200)
  using statements = watchStatements(members.acme.schema)
  let calls = 0
  await fleet
    .worker({ concurrency: 4, ahead: 40 })
    .handle(task, (input, run) => ((calls += 1) > 50 ? runs.handler(input, run) : undefined))
    .start()
  await runs.untilStarted(4)
  await statements.quiet(50)
  const selects = Object.values(members).map(({ schema }) => `select from ${schema}.ready`)
  const left = await runSql(members.acme.database, selects.join(' union all '))
  expect(400 - left.length - calls).toBeLessThanOrEqual(40)
})

test.each(['kind', 'queue', 'batch', 'queue of a batch'])(
  'the cap of a %s is a total, and members take turns under it',
  async (cap) => {
    const fleet = await setupFleet({}, stoppedClock())
    const [runs, untilWaiting] = [holdRuns(), watchWaiters()]
    const ofQueue = cap.startsWith('queue')
    const worker = fleet.worker(ofQueue ? { queues: { 'def*': 1 } } : {})
    const options = ofQueue ? {} : { concurrency: 1 }
    if (cap.endsWith('batch')) worker.handleMany(task, runs.handler, { ...options, size: 1 })
    else worker.handle(task, runs.handler, options)
    await fill(fleet, 'acme', 5)
    await worker.start()
    await runs.untilStarted(1)
    await fill(fleet, 'globex', 5)
    for (let count = 2; count <= 4; count += 1) {
      await untilWaiting(2)
      runs.endOne()
      await runs.untilStarted(count)
      expect(worker.running).toHaveLength(1)
    }
    expect(runs.started).toEqual(['acme', 'globex', 'acme', 'globex'])
  },
)

test('set() changes the totals, and running jobs count towards them', async () => {
  const fleet = await setupFleet({}, stoppedClock())
  const runs = holdRuns()
  const counts: number[] = []
  for (const name of ['acme', 'globex']) await fill(fleet, name, 10)
  const worker = fleet.worker({ concurrency: 2 })
  worker.handle(task, (input, run) => {
    counts.push(worker.running.length)
    return runs.handler(input, run)
  })
  await worker.start()
  await runs.untilStarted(2)
  worker.set({ concurrency: 8, queues: { default: 3 } })
  await runs.untilStarted(3)
  runs.endOne()
  await runs.untilStarted(4)
  worker.set({ concurrency: 4, queues: ['default'] })
  await runs.untilStarted(5)
  worker.set({ concurrency: 1 })
  runs.endAll()
  await runs.untilStarted(20)
  expect(counts).toEqual([1, 2, 3, 3, 4, ...Array.from({ length: 15 }, () => 1)])
})

test.each([
  { outcome: 'waits', kind: task, table: 'leases' },
  {
    outcome: 'is put back if it has limits',
    kind: defineJob('task', { queue: 'api', limits: { concurrency: 9 } }),
    table: 'ready',
  },
])(
  'an unanswered claim loses its slot after a second, and its job $outcome',
  async ({ kind, table }) => {
    const clock = stoppedClock()
    const [acme, slow] = [await freshMember(), await freshMember()]
    const proxy = await proxyTo(slow.database)
    onTestFinished(() => proxy.close())
    const fleet = await setupFleet(
      { members: { acme, slow: { ...slow, database: proxy.url } } },
      clock,
    )
    onTestFinished(() => proxy.delay(0))
    const runs = holdRuns()
    using statements = watchStatements(slow.schema)
    const counted = vi.spyOn(Share.prototype, 'count')
    onTestFinished(() => counted.mockRestore())
    await fill(fleet, 'slow', 2, kind)
    const worker = fleet.worker({ concurrency: 1, ahead: 0 }).handle(kind, runs.handler)
    await worker.start()
    await runs.untilStarted(1)
    const [row] = await runSql(slow.database, `select job_id, xmin from ${slow.schema}.ready`)
    proxy.delay(Number.POSITIVE_INFINITY)
    runs.endOne()
    // The first claim of the other member may get the slot before it.
    const [share] = counted.mock.contexts
    await until(() => share instanceof Share && share.room === 1)
    await fill(fleet, 'acme', 1, kind)
    clock.advance(999)
    await statements.stalled(50)
    expect(runs.started).toEqual(['slow'])
    clock.advance(1)
    await runs.untilStarted(2)
    proxy.delay(0)
    const select = `select from ${slow.schema}.${table} where job_id = $1 and xmin <> $2`
    await until(
      async () => (await runSql(slow.database, select, [row?.['job_id'], row?.['xmin']])).length,
    )
    expect(worker.running).toMatchObject([{ member: 'acme' }])
    runs.endAll()
    await runs.untilStarted(3)
  },
)

test('an idle member does not claim for the slots that another one frees', async () => {
  const members = { acme: await freshMember(), idle: await freshMember() }
  const fleet = await setupFleet({ members }, stoppedClock())
  const runs = holdRuns()
  runs.endAll()
  using statements = watchStatements(members.idle.schema)
  await fill(fleet, 'acme', 100)
  await fleet.worker({ concurrency: 1, ahead: 0 }).handle(task, runs.handler).start()
  await runs.untilStarted(100)
  expect(statements.count('claim_jobs')).toBeLessThan(10)
})

test('a mixed backlog runs once, within all totals', async () => {
  const members = { a: await freshMember(), b: await freshMember(), c: await freshMember() }
  const fleet = await setupFleet({ members })
  const [capped, many] = [defineJob('capped'), defineJob('many')]
  const narrow = defineJob('narrow', { queue: 'narrow' })
  const limited = defineJob('limited', { queue: 'api', limits: { concurrency: 2 } })
  const once = defineJob('once', { retry: { failures: 1 } })
  const room = new Map(Object.entries({ all: 5, capped: 2, many: 1, narrow: 2 }))
  const ids: string[] = []
  let minRoom = 0
  function count(kind: string, by: number): void {
    for (const name of ['all', kind]) room.set(name, (room.get(name) ?? 5) - by)
    minRoom = Math.min(minRoom, ...room.values())
  }
  async function work(kind: string, jobs: readonly string[]): Promise<void> {
    count(kind, 1)
    await pause(ids.push(...jobs) % 4)
    count(kind, -1)
  }
  const worker = fleet.worker({
    concurrency: 5,
    queues: { default: Infinity, api: Infinity, narrow: 2 },
  })
  const singles = [task, capped, narrow, limited, once]
  for (const kind of singles)
    worker.handle(
      kind,
      (_, run) => work(run.kind, [run.id]),
      kind === capped ? { concurrency: 2 } : {},
    )
  worker.handleMany(
    many,
    (jobs) =>
      work(
        'many',
        jobs.map(({ run }) => run.id),
      ),
    { size: 7, within: 5, concurrency: 1 },
  )
  for (const name of Object.keys(members))
    for (const kind of [...singles, many]) await fill(fleet, name, 20, kind)
  await worker.start()
  await until(() => new Set(ids).size === 360)
  await worker.stop()
  expect({ minRoom, runs: ids.length }).toEqual({ minRoom: 0, runs: 360 })
})
