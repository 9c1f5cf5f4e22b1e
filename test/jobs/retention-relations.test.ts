// Each test prunes many cases together, so that it fails if a subquery reads the rows of another job.
import { expect, test } from 'vitest'
import { pruneJobs } from '../../src/jobs/retention-statements.ts'
import { executorOn } from '../support/executor.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { insertJobs, OWN_ROWS } from './stored-jobs.ts'
import type { StoredJob } from './stored-jobs.ts'

const isDue = true
const KEPT_LONGER = 'select job_id from finished where prune_at is not null'

async function prune(t: Setup, jobs: Record<string, StoredJob>): Promise<void> {
  await insertJobs(t.sql, jobs)
  await using executor = await executorOn(t)
  await executor.lane('maintenance').run(pruneJobs, { most: 100 })
}

async function idsOf({ sql }: Setup, query: string): Promise<readonly unknown[]> {
  return (await sql.query({ text: `${query} order by 1`, rowMode: 'array' })).rows.flat()
}

test('retention deletes all rows of a job, and none of a live job', async () => {
  await using t = await manualSetup()
  await prune(t, {
    first: { isDue, rows: OWN_ROWS },
    live: { state: 'pending', rows: OWN_ROWS },
    second: { isDue },
    child: { parent: 'live' },
  })
  for (const table of Object.keys(OWN_ROWS))
    expect(await idsOf(t, `select job_id from ${table}`), `rows of ${table}`).toEqual(['live'])
  expect(await idsOf(t, 'select parent_id from children')).toEqual(['live'])
  expect(await idsOf(t, 'select id from jobs')).toEqual(['child', 'live'])
})

test('a parent and its child stay until the end of the child is reported', async () => {
  await using t = await manualSetup()
  await prune(t, {
    waiting: { isDue },
    unreported: { isDue, parent: 'waiting', link: { outcome: null } },
    informed: { isDue },
    reported: { isDue, parent: 'informed' },
  })
  expect(await idsOf(t, KEPT_LONGER)).toEqual(['unreported', 'waiting'])
})

test('a job stays until its hook has completed or is deleted', async () => {
  await using t = await manualSetup()
  await prune(t, {
    completed: { state: 'completed' },
    dead: {},
    pending: { state: 'pending' },
    hookCompleted: { isDue, finished: { hook_id: 'completed' } },
    hookDead: { isDue, finished: { hook_id: 'dead' } },
    hookDeleted: { isDue, finished: { hook_id: 'deleted' } },
    hookPending: { isDue, finished: { hook_id: 'pending' } },
  })
  expect(await idsOf(t, KEPT_LONGER)).toEqual(['hookDead', 'hookPending'])
})

test('a dead child with progress stays for another day while its parent can be retried', async () => {
  await using t = await manualSetup()
  const rows = { steps: {} }
  await prune(t, {
    dead: {},
    completed: { state: 'completed' },
    due: { isDue },
    withCarry: { isDue, parent: 'dead', rows: { carries: {} } },
    withSignal: { isDue, parent: 'dead', rows: { signals: {} } },
    withStep: { isDue, parent: 'dead', rows },
    withNothing: { isDue, parent: 'dead' },
    ofCompleted: { isDue, parent: 'completed', rows },
    ofDeleted: { isDue, parent: 'deleted', rows },
    ofDue: { isDue, parent: 'due', rows },
  })
  const postponed = ['withCarry', 'withSignal', 'withStep']
  const tomorrow = new Date(NOON + 86_400_000).toISOString()
  expect(await idsOf(t, `${KEPT_LONGER} and prune_at = '${tomorrow}'`)).toEqual(postponed)
  expect(await idsOf(t, KEPT_LONGER)).toEqual(['ofDue', ...postponed])
})

test('a dead message stays only while it halts a later message of its outbox and key', async () => {
  await using t = await manualSetup()
  await prune(t, {
    retried: { state: 'pending', rows: { outbox_line: { key: 'a' } } },
    haltsNone: { isDue, rows: { outbox_line: { key: 'a' } } },
    cancelled: { state: 'cancelled', rows: { outbox_line: { key: 'a' } } },
    ofOtherOutbox: { state: 'pending', rows: { outbox_line: { key: 'a', kind: 'other' } } },
    skipped: { isDue, rows: { outbox_line: { key: 'b', is_over: true } } },
    continues: { isDue, rows: { outbox_line: { key: 'b', halts: false } } },
    halts: { isDue, rows: { outbox_line: { key: 'b' } } },
    waiting: { state: 'pending', rows: { outbox_line: { key: 'b' } } },
  })
  expect(await idsOf(t, KEPT_LONGER)).toEqual(['halts'])
})

test.each(['parent', 'formerParent'])(
  'the link from a deleted %s stays only if an erasure needs it to find a job',
  async (relation) => {
    await using t = await manualSetup()
    const child = { [relation]: 'root' }
    await prune(t, {
      root: { isDue },
      deleted: { state: 'deleted', parent: 'root', link: { outcome: 'dead' } },
      due: { ...child, isDue },
      kept: child,
      withChild: { ...child, isDue },
      withFormerChild: { ...child, isDue },
      grandchild: { parent: 'withChild' },
      formerGrandchild: { formerParent: 'withFormerChild' },
    })
    expect(await idsOf(t, `select child_id from former_children where parent_id = 'root'`)).toEqual(
      ['kept', 'withChild', 'withFormerChild'],
    )
  },
)

test('the link from a deleted parent records whether it continued without the child', async () => {
  await using t = await manualSetup()
  const discarded = { is_starting: true, generation: 1 }
  const later = new Date(NOON + 1)
  await prune(t, {
    dead: { isDue },
    discarded: { parent: 'dead', call: discarded },
    handled: { parent: 'dead', call: { is_handled: true } },
    starting: { parent: 'dead', call: { is_starting: true } },
    unhandled: { parent: 'dead', call: { is_handled: false } },
    completed: { isDue, state: 'completed' },
    ofCompleted: { parent: 'completed', call: {} },
    fulfilled: { state: 'completed', parent: 'completed', call: {} },
    gaveUp: { isDue, finished: { reason: 'gave-up', error: '{"failedSteps":[]}' } },
    ofGaveUp: { parent: 'gaveUp', call: {} },
    rethrew: { isDue, finished: { reason: 'gave-up', error: '{"failedSteps":["discarded"]}' } },
    sameCallName: { parent: 'rethrew', link: { name: 'discarded' }, call: { name: 'discarded' } },
    // Without `is_handled`, only a step that started after the failure shows a `catch`.
    continued: { isDue, rows: { steps: { start_order: 2 } } },
    beforeStep: { parent: 'continued', call: {} },
    besideStep: { parent: 'continued', call: { finished_at: later } },
    other: { isDue },
    sameNameAsHandled: { parent: 'other', link: { name: 'handled' }, call: { name: 'handled' } },
  })
  expect(await idsOf(t, 'select child_id from former_children where is_caught')).toEqual([
    'beforeStep',
    'discarded',
    'handled',
    'ofCompleted',
    'ofGaveUp',
  ])
})

test('the parent keeps the result of a deleted child that completed after it was reported as dead', async () => {
  await using t = await manualSetup()
  const late = {
    isDue,
    state: 'completed',
    parent: 'parent',
    link: { outcome: 'dead' },
    finished: { result: '7' },
  } as const
  await prune(t, {
    parent: {},
    due: { isDue },
    dead: { isDue, parent: 'parent' },
    kept: { ...late, isDue: false },
    late,
    ofCallMany: { ...late, link: { outcome: 'dead', position: 1 } },
    ofDue: { ...late, parent: 'due' },
    reported: { ...late, link: { value: '1' } },
  })
  const { rows } = await t.sql.query('select child_id, outcome, value from children order by 1')
  expect(rows).toEqual([
    { child_id: 'dead', outcome: 'dead', value: null },
    { child_id: 'kept', outcome: 'dead', value: null },
    { child_id: 'late', outcome: 'completed', value: 7 },
    { child_id: 'ofCallMany', outcome: 'completed', value: null },
    { child_id: 'reported', outcome: 'completed', value: 1 },
  ])
})

test('deleting a compensated workflow blocks the retry of its failed children, and of no other job', async () => {
  await using t = await manualSetup()
  await prune(t, {
    compensated: { isDue, finished: { hook_id: 'deleted' } },
    failed: { parent: 'compensated' },
    due: { isDue, parent: 'compensated' },
    completedLate: { state: 'completed', parent: 'compensated', link: { outcome: 'dead' } },
    reportedCompleted: { parent: 'compensated', link: { outcome: 'completed' } },
    withoutHook: { isDue },
    other: { parent: 'withoutHook' },
  })
  expect(await idsOf(t, 'select job_id from finished where is_obsolete')).toEqual(['failed'])
})
