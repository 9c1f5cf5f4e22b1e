import { expect, test } from 'vitest'
import { defineJob, GiveUp, typed } from 'millrace'
import { gate } from '../support/gate.ts'
import { assertEachJobInOneTable, manualSetup, NOON, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import {
  startFlow,
  child,
  childrenOf,
  deleteChildren,
  endOf,
  fail,
  flow,
  untilSuspended,
  workOn,
  workOnChildren,
} from './flows.ts'

const giveUp = () => fail(new GiveUp('no'))

async function owners({ sql }: Setup) {
  const { rows } = await sql.query(
    'select job_id from steps union select job_id from signals union select parent_id from children order by 1',
  )
  return rows.map(({ job_id }) => job_id)
}

test('jobs.retry continues where the workflow stopped: a timeout that was handled stays', async () => {
  await using t = await setup()
  const calls: string[] = []
  let isFixed = false
  const id = await startFlow(t.mill, async (run) => {
    await run.step('charge', () => calls.push('charge'))
    const got = await run.waitFor('go', { timeout: isFixed ? '1h' : 0 }).catch(() => 'timed out')
    await run.step('ship', () => calls.push('ship') && (isFixed || giveUp()))
    return got
  })
  expect(await endOf(t, id)).toContain('dead: StepFailedError')
  isFixed = true
  await t.mill.jobs.retry(id)
  await t.mill.signal(flow, id, 'go', 'sent')

  expect(await endOf(t, id)).toBe('timed out')
  expect(calls).toEqual(['charge', 'ship', 'ship'])
})

test.each(['is dead', 'was retried manually', 'was deleted'])(
  'jobs.retry of a parent whose child %s',
  { tags: ['slow'] },
  async (how) => {
    await using t = await setup()
    const charges: string[] = []
    let isFixed = false
    await workOnChildren(t.mill, async (_number, run) => {
      await run.step('charge', (key) => charges.push(key))
      return run.step('ship', () => isFixed || giveUp())
    })
    const id = await startFlow(t.mill, (run) => run.call(child, 1))
    expect(await endOf(t, id)).toContain('dead: CallFailedError')
    const [childId = ''] = await childrenOf(t.sql, id)
    isFixed = true
    if (how === 'was retried manually')
      await t.mill.jobs.retry(childId).then(() => endOf(t, childId))
    if (how === 'was deleted') await deleteChildren(t)
    await t.mill.jobs.retry(id)

    expect(await endOf(t, id)).toBe(true)
    expect(charges).toHaveLength(how === 'was deleted' ? 2 : 1)
    expect(new Set(charges).size).toBe(1)
  },
)

test(
  'jobs.retry runs only those children of a callMany again that did not complete',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    let runs = 0
    await workOnChildren(
      t.mill,
      (number, run) => ++runs && (number % 2 === 0 || run.number > 1 || giveUp()),
    )
    const id = await startFlow(t.mill, async (run) => {
      const counts = await run.callMany(child, Array.from({ length: 1_200 }).keys(), {
        settled: true,
      })
      return counts.dead === 0 ? counts : giveUp()
    })
    await endOf(t, id)
    await t.mill.jobs.retry(id)

    expect(await endOf(t, id)).toEqual({ completed: 1_200, dead: 0, cancelled: 0 })
    expect(runs).toBe(1_800)
  },
)

test(
  'a parent is retried while its cancelled child still runs: the child is retried when it has ended',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using slow = gate()
    await workOnChildren(
      t.mill,
      (_number, run) => run.number > 1 || slow.enter('').then(() => fail()),
    )
    const id = await startFlow(t.mill, (run) => run.call(child, 1))
    await untilSuspended(t.sql, id)
    await until(() => slow.now)
    await t.mill.jobs.cancel(id)
    await t.mill.jobs.retry(id)
    await until(async () => (await t.mill.jobs.get(id))?.state === 'running')
    slow.open()
    expect(await endOf(t, id)).toBe(true)
  },
)

test(
  'a child that is retried manually while its siblings run counts by its new end',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using slow = gate()
    await workOnChildren(t.mill, (number, run) =>
      number === 1 && run.number === 1 ? giveUp() : slow.enter(''),
    )
    const id = await startFlow(t.mill, (run) => run.callMany(child, [1, 2], { settled: true }))
    await until(
      async () => (await t.sql.query(`select from children where outcome = 'dead'`)).rowCount,
    )
    await t.mill.jobs.retry({ state: 'dead' })
    slow.open()
    expect(await endOf(t, id)).toMatchObject({ completed: 2 })
  },
)

test('a suspended job: reschedule changes its priority but not its time, and cancel ends it at once', async () => {
  await using t = await manualSetup()
  const id = await startFlow(t.mill, (run) => run.sleep('a second', '1s'))
  await untilSuspended(t.sql, id)
  await t.mill.jobs.reschedule(id, { delay: '1d', priority: 0 })
  expect(await t.mill.jobs.get(id)).toMatchObject({ priority: 0, dueAt: new Date(NOON + 1_000) })
  await t.mill.jobs.cancel(id)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
})

test.each([
  [{ scope: 'pending' }, ['inserted', 'replaced'], ['old', 'newest', 'old ends']],
  [{ scope: 'live' }, ['kept', 'kept'], ['old', 'old ends']],
  [{ scope: 'live', rerun: true }, ['inserted', 'replaced'], ['old', 'old ends', 'newest']],
] as const)(
  'the dedup key of a workflow that waits in its third step is enqueued again: %o',
  { tags: ['slow'] },
  async (mode, outcomes, order) => {
    await using t = await manualSetup()
    const keyed = defineJob('keyed', { input: typed<string>(), dedup: { key: 'one', ...mode } })
    const seen: string[] = []
    await t.mill
      .worker()
      .handle(keyed, async (input, run) => {
        await run.step('first', () => seen.push(input))
        await run.step('second', () => 2)
        if (input !== 'old') return
        await run.sleep('third', '1h')
        seen.push(`${input} ends`)
      })
      .start()
    const { id } = await t.mill.enqueue(keyed, 'old')
    await untilSuspended(t.sql, id)
    const again = [
      await t.mill.enqueue(keyed, 'new', { delay: 1 }),
      await t.mill.enqueue(keyed, 'newest', { delay: 1 }),
    ]
    expect(again.map(({ outcome }) => outcome)).toEqual(outcomes)

    // Workers check for reruns each second.
    const later = await t.mill.enqueue(keyed, 'a timer', { dedup: 'other', delay: '3s' })
    await endOf(t, later.id)
    t.clock.leap(3_600_000)
    for (const job of [{ id }, ...again]) await endOf(t, job.id)
    expect(seen.filter((each) => each !== 'a timer')).toEqual(order)
  },
)

test(
  'jobs.retry and retention at once: no deadlock, and the rows of a workflow stay or go with its record',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    const workers = [
      await workOnChildren(t.mill, giveUp),
      await workOn(t.mill, (run) => run.waitFor('go').then(() => run.call(child, 1))),
    ]
    const ids = (
      await t.mill.enqueueMany(
        flow,
        Array.from({ length: 60 }, () => undefined),
      )
    ).map(({ id }) => id)
    await t.mill.signal(flow, ids, 'go')
    for (const id of ids) await endOf(t, id)
    await Promise.all(workers.map((worker) => worker.stop()))

    await t.mill.jobs.retry(ids.slice(0, 5))
    await Promise.all([
      other.mill.jobs.cleanup({ finishedBefore: new Date() }),
      ...ids.slice(5, 55).map((id) => t.mill.jobs.retry(id)),
    ])

    const { rows } = await t.sql.query('select job_id from ready order by 1')
    expect(await owners(t)).toEqual(rows.map(({ job_id }) => job_id))
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test(
  'a worker deletes the rows that the retention of an earlier release has left, and cancels the children',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const gone = await startFlow(t.mill, (run) => run.call(child, 1))
    const { id: kept } = await t.mill.enqueue(flow)
    for (const id of [gone, kept]) await untilSuspended(t.sql, id)
    const [orphan = ''] = await childrenOf(t.sql, gone)
    await t.sql.query(
      'with a as (delete from ready where job_id = $1) delete from jobs where id = $1',
      [gone],
    )

    expect(await endOf(t, orphan)).toBe('cancelled')
    await workOn(t.mill, () => null)
    await expect.poll(() => owners(t)).toEqual([kept])
  },
)
