import { BUCKET_COUNT, PACKING_FACTOR } from '../../core/time/duration-buckets.ts'
import { OPAQUE_LIMIT, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

const SUMMED = ['enqueued', 'completed', 'failed', 'dead', 'lost', 'run_ms', 'wait_ms'] as const
const HISTOGRAMS = ['run_times', 'waits'] as const
export const COUNTED: string = [...SUMMED, ...HISTOGRAMS].join(', ')
// `totals` has no fine histograms: Prometheus gets the coarse ones.
const FINE_HISTOGRAMS = ['fine_run_times', 'fine_waits'] as const
export const FINE: string = FINE_HISTOGRAMS.join(', ')

const bucketsOf = (value: (bucket: number) => string): string =>
  `array[${Array.from({ length: BUCKET_COUNT }, (_each, index) => value(index + 1)).join(', ')}]`

/** The sum of histograms, bucket by bucket. */
export const histogramSum = (name: (typeof HISTOGRAMS)[number]): string =>
  bucketsOf((bucket) => `coalesce(sum(${name}[${bucket}]), 0)`)

/** How many durations a histogram has counted. */
export const histogramCount = (histogram: string): string =>
  Array.from({ length: BUCKET_COUNT }, (_each, index) => `${histogram}[${index + 1}]`).join(' + ')

/** Adds up the entries of each bucket in a list of packed histograms. Null if it is empty. */
const merged = (packed: string): string => `(
      select string_agg(b.entry::text, ',')
      from (
        select sum(e.entry - e.entry % ${PACKING_FACTOR}) + e.entry % ${PACKING_FACTOR} as entry
        from unnest(string_to_array(${packed}, ',')::int8[]) e (entry)
        group by e.entry % ${PACKING_FACTOR}
      ) b
    )`

/** The sum of fine histograms. */
export const fineSum = (name: (typeof FINE_HISTOGRAMS)[number]): string =>
  merged(`string_agg(${name}, ',')`)

const FINE_SUMS = FINE_HISTOGRAMS.map((name) => `${fineSum(name)} as ${name}`).join(',\n    ')

const FINE_ADDED = FINE_HISTOGRAMS.map(
  (name) => `${name} = ${merged(`concat_ws(',', kept.${name}, excluded.${name})`)}`,
).join(',\n    ')

/** The sums of all counts, with the names of the columns. */
export const SUMS: string = [
  ...SUMMED.map((name) => `sum(${name}) as ${name}`),
  ...HISTOGRAMS.map((name) => `${histogramSum(name)} as ${name}`),
].join(',\n    ')

// The existing row has the alias `kept`.
const ADDED = [
  ...SUMMED.map((name) => `${name} = kept.${name} + excluded.${name}`),
  ...HISTOGRAMS.map(
    (name) =>
      `${name} = ${bucketsOf((bucket) => `kept.${name}[${bucket}] + excluded.${name}[${bucket}]`)}`,
  ),
].join(',\n    ')

const ZEROS = [...SUMMED.map(() => '0'), ...HISTOGRAMS.map(() => bucketsOf(() => '0'))].join(', ')

// Rows are inserted and never updated, so that no client waits for another. Failures of steps are the exception: an older
// worker that sums `rollups` would drop them, and the counter would fall. So they go to `totals` at once, which is locked
// in the same order as by `sum_rollups`.
export const appendRollups: Statement<{ rollups: string }, { appended: number }> = statement(
  'append_rollups',
  `
with added as (
  insert into millrace.rollups (at, queue, kind, ${COUNTED}, ${FINE})
  select $now::text::timestamptz, queue, kind, ${COUNTED}, ${FINE}
  from json_to_recordset($rollups::text::json) as x(
    queue text, kind text, enqueued int, completed int, failed int, dead int, lost int, run_ms int8, wait_ms int8,
    run_times int[], waits int[], fine_run_times text, fine_waits text
  )
  returning id
),
of_steps as (
  insert into millrace.totals as kept (queue, kind, step_failures, ${COUNTED})
  select queue, kind, step_failures, ${ZEROS}
  from json_to_recordset($rollups::text::json) as x(queue text, kind text, step_failures int)
  where step_failures > 0
  order by queue collate "C", kind collate "C"
  on conflict (queue, kind) do update set step_failures = kept.step_failures + excluded.step_failures
)
select count(*)::int4 as appended
from added`,
  { withoutSettings: 'prepared' },
)

// Moves rows into the sums in one statement: each row is counted once, even if the statement is repeated or
// the worker dies. The lock lets one worker at a time do this. Another one finds no rows and does not wait.
export const sumRollups: Statement<{ before: string; most: number }, { summed: number }> =
  statement(
    'sum_rollups',
    `
with turn as materialized (
  select pg_try_advisory_xact_lock(hashtextextended('{{channel}} rollups', 0)) as is_mine
),
closed as materialized (
  select ctid as tid
  from millrace.rollups
  where at < $before::text::timestamptz
    and (select is_mine from turn)
  order by at
  limit ${OPAQUE_LIMIT}
  for update skip locked
),
deleted as (
  delete from millrace.rollups
  where ctid = any (array(select tid from closed))
  returning at, queue, kind, ${COUNTED}, ${FINE}
),
minutes as materialized (
  select
    date_trunc('minute', at, 'UTC') as at, queue, kind,
    ${SUMS},
    ${FINE_SUMS}
  from deleted
  group by 1, 2, 3
),
by_minute as (
  insert into millrace.rollup_minutes as kept (at, queue, kind, ${COUNTED}, ${FINE})
  select at, queue, kind, ${COUNTED}, ${FINE}
  from minutes
  order by at, queue, kind
  on conflict (at, queue, kind) do update set
    ${ADDED},
    ${FINE_ADDED}
),
by_hour as (
  insert into millrace.rollup_hours as kept (at, queue, kind, ${COUNTED}, ${FINE})
  select
    date_trunc('hour', at, 'UTC'), queue, kind,
    ${SUMS},
    ${FINE_SUMS}
  from minutes
  group by 1, 2, 3
  order by 1, 2, 3
  on conflict (at, queue, kind) do update set
    ${ADDED},
    ${FINE_ADDED}
),
in_total as (
  insert into millrace.totals as kept (queue, kind, ${COUNTED})
  select
    queue, kind,
    ${SUMS}
  from minutes
  group by 1, 2
  order by 1, 2
  on conflict (queue, kind) do update set
    ${ADDED}
)
select count(*)::int4 as summed
from deleted`,
  )

const pruned = (table: string): string => `
with old as materialized (
  select ctid as tid
  from millrace.${table}
  where at < $before::text::timestamptz
  order by at
  limit ${OPAQUE_LIMIT}
  for update skip locked
),
deleted as (
  delete from millrace.${table}
  where ctid = any (array(select tid from old))
  returning at
)
select count(*)::int4 as pruned
from deleted`

export const pruneRollupMinutes: Statement<{ before: string; most: number }, { pruned: number }> =
  statement('prune_rollup_minutes', pruned('rollup_minutes'))

export const pruneRollupHours: Statement<{ before: string; most: number }, { pruned: number }> =
  statement('prune_rollup_hours', pruned('rollup_hours'))
