// @module-tag slow
import { beforeAll, expect, test } from 'vitest'
import { allStatements } from '../../support/all-statements.ts'
import { usesTables } from './growth/recorder.ts'
import type { Sample } from './growth/recorder.ts'
import { PAGE_MARGIN, replay } from './growth/replay.ts'
import type { Reading, Reads } from './growth/replay.ts'
import { recordWorkload } from './growth/workload.ts'

// A workload uses the public API, and what it sends is recorded. Each recorded statement then runs again beside a
// small and a large backlog. It has the same values and finds the same rows both times, so it must read the same.

/** The files in `src` whose statements the workload must send. Any other statement that it sends is measured too. */
const PATHS =
  /^(jobs\/(enqueue|dedup|workflow|events|retention)|worker\/(?!inspect)|schedules\/fire|outbox\/(send|turn)|journal\/log)/

/**
 * Scans that are intended, with the reason. `statement on table` may read more of that table when it grows.
 * A `statement` alone need not be sent.
 */
const SCANS: Readonly<Record<string, string>> = {
  older_workers: 'only `doctor` sends it, and the table has one row for each worker',
  worker_connections: 'the same',
  failed_logins: 'only the findings send it, and it reads one row for each worker and lease',
  enqueue_job_cached: 'it only inserts, and a client with a manual clock never sends it',
  move_postponed: 'only on Citus; plans.test.ts checks that it reads by primary key',
  sweep_queues: 'passes all delayed jobs in the index, but only while seek_queues takes longer',
  newest_queues: 'only after a slow search; lookups.test.ts checks that it stops at its limit',
  renew_expired_lease: 'only after an outage; plans.test.ts checks that it reads by primary key',
  holders_of_signal: 'only the dashboard sends it; plans.test.ts checks that it reads by key',
  keep_error_after_transaction: 'only after such an error; it updates one row by primary key',
  skipping_schedule: 'only after a run of 12 hours; it reads two rows by primary key',
  check_and_lock: 'its only read is the text of lock_lease',
  'stray_leases on leases': 'only after a lost response; an index by worker would slow every claim',
  'include_running_jobs on leases':
    'once for each worker and limited queue; an index by queue would slow every claim',
  'lost_together on leases': 'only after a worker died; an index by worker would slow every claim',
  'lost_together on journal': 'reads the newest 10 000 entries',
  hung_key_blockers: 'reads at most 1 000 held jobs, and only while there are any',
  'release_reruns on ready':
    'checks each job that waits for a rerun: at most one for each job in progress',
  'release_reruns on leases': 'one look-up for each of those jobs',
  'release_reruns on jobs': 'the same',
  'sample_backlog on ready':
    'counts up to 100 000 due jobs of each queue, once a minute for all workers',
  'kinds_in_queues on ready': 'reads a slice of 10 000 jobs',
  'queues_and_workers on ready': 'reads one job of each of 500 queues',
  'trim_journal on journal': 'samples every 97th new entry, at most 10 000',
  'ended_heads on outbox_heads': 'reads a slice of 5 000 heads',
  'ended_heads on leases': 'one look-up for each head of the slice',
  'scan_children on children': 'reads a slice of 10 001 open children',
  'scan_children on ready': 'one look-up for each child of the slice',
  'prune_leftovers on steps': 'reads a slice of 10 000 steps',
  'prune_leftovers on signals': 'reads a slice of 10 000 signals',
  'prune_leftovers on logs': 'reads a slice of 10 000 lines',
  'prune_leftovers on outputs': 'reads a slice of 10 000 batches',
  'prune_leftovers on children': 'reads a slice of 10 000 children',
  'prune_leftovers on former_children': 'reads a slice of 10 000 former children',
  'prune_leftovers on follow_ups': 'reads a slice of 10 000 rows',
  'prune_leftovers on jobs': 'one look-up for each job of the slices',
}

// Without statistics, the planner underestimates the rows of this wide table. These statements never run in a
// transaction of the application, so they always have the plan settings, also behind a pooler.
const NEED_PLAN_SETTINGS = new Set([
  'prune_jobs on steps',
  'remove_jobs on steps',
  'read_steps on steps',
])

// Rows in each group of the backlog. The small size is above the largest batch.
const SMALL = 1_100
const LARGE = 8_000

let samples: readonly Sample[]
let growth: ReadonlyMap<string, string>

beforeAll(async () => {
  samples = await recordWorkload()
  const [small, large] = await Promise.all([replay(samples, SMALL), replay(samples, LARGE)])
  growth = findGrowth(small, large)
}, 600_000)

test('the workload sends every statement that enqueues, claims, settles or maintains jobs', async () => {
  const sent = new Set(samples.map(({ query }) => query.name))
  const missing = (await allStatements(PATHS))
    .filter(({ name, text }) => usesTables(text) && !sent.has(name) && !(name in SCANS))
    .map(({ name }) => name)
  expect(
    missing,
    'Make a scenario in growth/*-scenarios.ts send these statements, or list them in SCANS with a reason',
  ).toEqual([])
})

test('no statement reads more when the tables are larger', () => {
  const unexpected = [...growth]
    .filter(([scan]) => !(scan in SCANS))
    .map(([scan, details]) => `${scan}: ${details}`)
  expect(
    unexpected,
    'Change these statements (see "Plans" in docs/contributing/writing-statements.md), or list them in SCANS with a reason',
  ).toEqual([])
})

test('the list of scans names no statement that is gone', async () => {
  const names = new Set((await allStatements()).map(({ name }) => name))
  const gone = Object.keys(SCANS).filter((scan) => !names.has(scan.replace(/ on .*/, '')))
  expect(gone, 'Remove these entries').toEqual([])
})

/** For each `statement on table` that grows: its worst reading, and all conditions under which it grows. */
function findGrowth(small: readonly Reading[], large: readonly Reading[]): Map<string, string> {
  const found = large.flatMap(({ sample, condition, hasPlanSettings, tables }, index) =>
    [...tables].flatMap(([table, after]) => {
      const before = small[index]?.tables.get(table) ?? { rows: 0, pages: 0, scans: [] }
      const scan = `${sample.query.name} on ${table}`
      if (!hasPlanSettings && NEED_PLAN_SETTINGS.has(scan)) return []
      // Some plans read all rows until the table has some thousands, and so show only at the small size. Without the
      // plan settings that is normal: the planner reads any table of a few pages as a whole.
      const isFound = readsMore(after, before) || (hasPlanSettings && readsMore(before, after))
      return isFound ? [{ scan, sample, condition, before, after }] : []
    }),
  )
  return new Map(
    found
      .toSorted(
        (one, other) => one.before.rows + one.after.rows - (other.before.rows + other.after.rows),
      )
      .map(({ scan, sample, before, after }) => {
        const conditions = found.filter((each) => each.scan === scan).map((each) => each.condition)
        const details =
          `${before.rows} → ${after.rows} rows, ${before.pages} → ${after.pages} extra pages (${before.scans.join(', ')} → ${after.scans.join(', ')}) ` +
          `in "${sample.scenario}"; grows with ${[...new Set(conditions)].join(' / ')}`
        return [scan, details]
      }),
  )
}

// The margins allow for another plan and for a deeper index, but not for reading a tenth of a group.
function readsMore(one: Reads, other: Reads): boolean {
  const hasMoreRows = one.rows - other.rows > (LARGE - SMALL) / 10
  const hasMorePages = one.pages > 3 * other.pages + PAGE_MARGIN
  return hasMoreRows || hasMorePages
}
