// Each test prunes many cases together, so that it fails if a subquery reads the rows of another job.
import { expect, test } from 'vitest'
import type { Runner } from '../../src/database/connections/runner.ts'
import { cleanUpFinished } from '../../src/jobs/change/cleanup-statements.ts'
import { removeJobs, removeLinks } from '../../src/jobs/change/remove-statements.ts'
import { pruneJobs } from '../../src/jobs/retention-statements.ts'
import { pruneLeftovers } from '../../src/jobs/workflow/child-statements.ts'
import { restartJob } from '../../src/worker/settle/restart.ts'
import { executorOn } from '../support/executor.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { insertJobs, OWN_ROWS } from './stored-jobs.ts'
import type { StoredJob } from './stored-jobs.ts'

const isDue = true
const KEPT_LONGER = 'select job_id from finished where prune_at is not null'

const states = '{completed,dead}'
const DECISION = { by: null, why: null, decision: null, name: 'ids' }

/** The statements that delete links. `ids` are the due jobs, and a cleanup finds them by their kind. */
const DELETIONS = {
  retention: (runner) => runner.run(pruneJobs, { most: 100 }),
  cleanup: (runner) =>
    runner.run(cleanUpFinished, { states, before: 'infinity', kind: 'due', after: '', bound: 100 }),
  remove: (runner, ids) => runner.run(removeJobs, { ...DECISION, ids, states }),
  links: (runner, ids) => runner.run(removeLinks, { ids }),
  leftovers: (runner) => runner.run(pruneLeftovers, { after: '', most: 100 }),
  restart: (runner) => runner.run(restartJob, { id: 'parent', run: 1, input: '1', unused: '{}' }),
} satisfies Record<string, (runner: Runner, ids: string) => Promise<unknown>>

const OF_RECORDS = ['retention', 'cleanup', 'remove'] as const

async function prune(
  t: Setup,
  jobs: Record<string, StoredJob>,
  deletion: keyof typeof DELETIONS = 'retention',
): Promise<void> {
  await insertJobs(t.sql, jobs)
  if (deletion === 'cleanup')
    await t.sql.query(`update finished set kind = 'due' where prune_at is not null`)
  const due = Object.keys(jobs).filter((id) => jobs[id]?.isDue)
  await using executor = await executorOn(t)
  await DELETIONS[deletion](executor.lane('maintenance'), `{${due.join()}}`)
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

test.each(['retention', 'cleanup'] as const)(
  '%s spares a message only while it halts its key',
  async (deletion) => {
    await using t = await manualSetup()
    await prune(
      t,
      {
        haltsNone: { isDue, rows: { outbox_line: { key: 'a' } } },
        completed: { isDue, state: 'completed', rows: { outbox_line: { key: 'b' } } },
        skipped: { isDue, rows: { outbox_line: { key: 'b', is_over: true } } },
        continues: { isDue, rows: { outbox_line: { key: 'b', halts: false } } },
        halts: { isDue, rows: { outbox_line: { key: 'b' } } },
        waiting: { state: 'pending', rows: { outbox_line: { key: 'b' } } },
        plain: { isDue },
      },
      deletion,
    )
    const kept = await idsOf(t, 'select job_id from finished')
    expect(kept).toEqual(['halts', 'haltsNone'])
  },
)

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

test.each([
  ['retention', 'dead'],
  ['cleanup', 'dead'],
  ['remove', 'dead'],
  ['links', 'deleted'],
  ['leftovers', 'deleted'],
  ['restart', 'pending'],
] as const)(
  'a failure is caught after call and gather, and after callMany only if it threw (%s)',
  async (deletion, state) => {
    await using t = await manualSetup()
    const call = { type: 'call-many', outcome: 'completed', is_handled: true }
    const ofMany = { parent: 'parent', link: { position: 1 }, call }
    const jobs: Record<string, StoredJob> = {
      parent: { isDue, state },
      called: { parent: 'parent', call: { is_handled: true } },
      counted: ofMany,
      deleted: { state: 'deleted', parent: 'parent', link: { outcome: 'dead' } },
      gathered: { ...ofMany, isGathered: true },
      thrown: { ...ofMany, call: { ...call, value: '{"throws":true}' } },
      unreceived: { parent: 'parent', call: { outcome: 'waiting' } },
    }
    await prune(t, jobs, deletion)
    expect(await idsOf(t, 'select child_id, is_caught from former_children')).toEqual(
      // A parent that restarts continues without all its calls.
      Object.entries({
        called: true,
        counted: false,
        gathered: true,
        thrown: true,
        unreceived: deletion === 'restart',
      }).flat(),
    )
  },
)

test.each(OF_RECORDS)(
  'the link from a deleted parent records whether it continued without the child (%s)',
  async (deletion) => {
    await using t = await manualSetup()
    const discarded = { is_starting: true, generation: 1 }
    const later = new Date(NOON + 1)
    const gather = { type: 'call-many', outcome: 'completed' }
    const jobs: Record<string, StoredJob> = {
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
      // The `GiveUp` may be that of `run.gather` itself.
      gathered: { parent: 'gaveUp', isGathered: true, link: { position: 1 }, call: gather },
      failed: { isDue, finished: { error: '{"failedSteps":[]}' } },
      ofFailed: { parent: 'failed', call: {} },
      rethrew: { isDue, finished: { reason: 'gave-up', error: '{"failedSteps":["discarded"]}' } },
      sameCallName: { parent: 'rethrew', link: { name: 'discarded' }, call: { name: 'discarded' } },
      // Without `is_handled`, only a step that started after the failure shows a `catch`.
      continued: { isDue, rows: { steps: { start_order: 2 } } },
      beforeStep: { parent: 'continued', call: {} },
      besideStep: { parent: 'continued', call: { finished_at: later } },
      other: { isDue },
      sameNameAsHandled: { parent: 'other', link: { name: 'handled' }, call: { name: 'handled' } },
    }
    await prune(t, jobs, deletion)
    expect(await idsOf(t, 'select child_id from former_children where is_caught')).toEqual([
      'beforeStep',
      'discarded',
      'handled',
      'ofCompleted',
      'ofGaveUp',
    ])
  },
)

test.each(OF_RECORDS)(
  'the parent keeps the result of a deleted child that completed after it was reported as dead (%s)',
  async (deletion) => {
    await using t = await manualSetup()
    const late = {
      isDue,
      state: 'completed',
      parent: 'parent',
      link: { outcome: 'dead' },
      finished: { result: '7' },
    } as const
    const jobs: Record<string, StoredJob> = {
      parent: {},
      due: { isDue },
      dead: { isDue, parent: 'parent' },
      kept: { ...late, isDue: false },
      late,
      ofCallMany: { ...late, link: { outcome: 'dead', position: 1 } },
      ofDue: { ...late, parent: 'due' },
      ofGather: { ...late, isGathered: true, link: { outcome: 'dead', position: 1 } },
      reported: { ...late, link: { value: '1' } },
    }
    await prune(t, jobs, deletion)
    const { rows } = await t.sql.query('select child_id, outcome, value from children order by 1')
    expect(rows).toEqual([
      { child_id: 'dead', outcome: 'dead', value: null },
      { child_id: 'kept', outcome: 'dead', value: null },
      { child_id: 'late', outcome: 'completed', value: 7 },
      { child_id: 'ofCallMany', outcome: 'completed', value: null },
      { child_id: 'ofGather', outcome: 'completed', value: [7] },
      { child_id: 'reported', outcome: 'completed', value: 1 },
    ])
  },
)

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
