import type { StoredQueue } from '../../../core/stored-queue.ts'
import { hasGroups } from '../../../jobs/inspect/group-statements.ts'
import type { Probe } from '../plan/scan-positions.ts'

export type PeekParams = { readonly probes: string; readonly kind_sets: string }

/**
 * The SQL that finds the due jobs of a claim. A claim is made of probes: each reads the due jobs of one
 * queue, one priority and one kind set in the order of an index. A kind set is all kinds without a
 * cap together, or one kind that has a cap.
 */
export interface ProbeRow extends Probe {
  /** The position of the queue in this claim. */
  readonly turn: number
  readonly kinds: readonly string[]
  /** Where the scan starts: at this due time and job. */
  readonly mark_due: string
  readonly mark_id: string
  /** At most this many jobs of this probe. */
  readonly most: number
  /** At most this many jobs of the kind set, in all queues. */
  readonly kindSetMax: number
  /** At most this many jobs of the queue, of all priorities. */
  readonly queue_most: number
  /** With rotation: which slots of the queue are reserved for this priority. */
  readonly places?: readonly number[]
}

export interface ProbeParams extends Readonly<Record<string, StoredQueue | number | null>> {
  readonly probes: string
  readonly kind_sets: string
  readonly most: number
  readonly worker: string
  /** Differs for each claim of this worker. */
  readonly claim: number
  /**
   * Jobs that are due by this time are claimed. It may be earlier than `now`, which is the start of the
   * leases.
   */
  readonly due_before: string
  readonly now: string
}

// Greater than any position in a claim.
const LAST_POSITION = 1_000

export const RANGES = `json_to_recordset($probes::text::json) as g(
    turn int, queue text, levels smallint[], kind_sets int[], mark_due timestamptz, mark_id text, queue_most int, places int[]
  )`

/**
 * Whether one of the probed queues has a group. A worker that probes its queues by name learns from this that it has to
 * search for groups, also if only a call, SQL or an earlier deploy has given one.
 */
export const HAS_GROUPS: string = `exists (select from (select distinct queue from ranges) g where ${hasGroups('g.queue')})`

interface ProbeVariant {
  readonly ranges?: string
  /** The start of the condition, to skip the lookup. */
  readonly unless?: string
}

/**
 * Reads the parameters of `probeParams`: the kind sets and the joined probes (`ranges`). `p` has a row for each
 * probe, but only in the priorities that have a job `r` of any kind with the condition. So an empty priority costs one
 * index lookup, however many kind sets there are. The order is that of the probes if there is one kind set.
 */
export const probesWhere = (
  condition: string,
  { ranges = `select * from ${RANGES}`, unless = '' }: ProbeVariant = {},
): string => `
kind_sets as materialized (
  select kind_set, kinds, max as kind_set_max
  from json_to_recordset($kind_sets::text::json) as k(kind_set int, kinds text[], max int)
),
ranges as materialized (
  ${ranges}
),
p as materialized (
  select
    g.turn, g.queue, level, k.kind_set, k.kinds, g.mark_due, g.mark_id, k.kind_set_max, g.queue_most, g.places,
    least(k.kind_set_max, g.queue_most, cardinality(g.places)) as most
  from ranges g
  cross join lateral unnest(g.levels) as level
  join kind_sets k on g.kind_sets is null or k.kind_set = any (g.kind_sets)
  where ${unless}(
    select 1
    from millrace.ready r
    where r.queue = g.queue and r.priority = level and ${condition}
    order by r.due_at, r.job_id
    limit 1
  ) = 1
)`

/** For probes that read from their positions up to this parameter. */
export const probesDueBy = (time: string, variant?: ProbeVariant): string =>
  probesWhere(
    `(r.due_at, r.job_id) >= (g.mark_due, g.mark_id) and r.due_at <= ${time}::text::timestamptz`,
    variant,
  )

/** For claims of many groups. With one kind set the lookup would only repeat the probe, for each group. */
export const probesOfRanges = (ranges: string): string =>
  probesDueBy('$due_before', { ranges, unless: '(select count(*) from kind_sets) = 1 or ' })

export const PROBES: string = probesDueBy('$due_before')

// Skips rows that another claim is taking, as their xmax shows: trying to lock such a row costs as
// much as locking a free one (ADR 19). A wrong guess does no harm, because of "skip locked".
// Both comparisons are bounded, because an xmax may also be the number of a multixact, and that
// must not hide its row for long.
const UNTOUCHED = `
      and (r.xmax = '0'::xid or (
        r.xmax <> all (array(
          select running.id::xid
          from pg_snapshot_xip(pg_current_snapshot()) running(id)
          order by running.id desc
          limit 16
        ))
        and age(r.xmax) not between -16 and (
          select age(pg_snapshot_xmax(pg_current_snapshot())::xid)
        )
      ))`

// The scan stops at $due_before, so it does not read future jobs. The comparison of (due_at, job_id) is an
// index condition, so it does not read the dead index entries before the position either.
const dueRows = (condition: string, inQueue = 'r.queue = p.queue'): string => `
  from p
  cross join lateral (
    select r.ctid as tid, r.due_at, r.job_id, r.run, r.failures
    from millrace.ready r
    where ${inQueue}
      and r.priority = p.level
      and (r.due_at, r.job_id) >= (p.mark_due, p.mark_id)
      and r.due_at <= $due_before::text::timestamptz
      and r.kind = any (p.kinds)
      and (r.expires_at is null or r.expires_at > $due_before::text::timestamptz)${condition}
    order by r.due_at, r.job_id
    limit p.most
    for update skip locked
  ) d`

// The probes are in the order of their turns, and only rows that the limit lets through are locked.
export const FIRST_DUE: string = `
chosen as materialized (
  select d.tid, d.job_id, d.run, d.failures
  ${dueRows(UNTOUCHED)}
  limit $most::int
)`

// With caps a kind set or a queue may find more jobs than it may run. Their rows are unlocked when the statement ends.
//
// - `found` locks the due jobs of each probe.
// - `in_turns` gives each job a slot that the rotation has reserved for its priority. A priority without reserved slots
//   comes first: it is more urgent than all that were known to have jobs.
// - `in_kind_sets` ranks the jobs of each kind set, over all queues.
// - `in_queues` drops those beyond the kind set's cap, and ranks the rest within each queue, for the queue's cap.
const ranked = (columns: string, condition: string, inQueue?: string): string => `
found as materialized (
  select
    d.tid, d.due_at, d.job_id, d.run, d.failures, p.turn, p.level, p.kind_set, p.kind_set_max, p.queue_most, p.places,${columns}
    row_number() over (partition by p.turn, p.level order by d.due_at, d.job_id) as rank_in_priority
  ${dueRows(condition, inQueue)}
),
in_turns as (
  select f.*, case when f.places is null then 0 else coalesce(f.places[f.rank_in_priority], ${LAST_POSITION}) end as slot
  from found f
),
in_kind_sets as (
  select
    t.*,
    row_number() over (partition by t.kind_set order by t.turn, t.slot, t.level, t.due_at, t.job_id) as rank_in_kind_set
  from in_turns t
),
in_queues as (
  select
    l.*,
    row_number() over (partition by l.turn order by l.slot, l.level, l.due_at, l.job_id) as rank_in_queue
  from in_kind_sets l
  where l.rank_in_kind_set <= l.kind_set_max
)`

// Claims of a limited queue run one after another. The rows that the previous one locked and left are free by now, though
// the snapshot may show it as running.
export const rankedUnderLock = (inQueue: string): string => ranked(' p.queue,', '', inQueue)

export const WITHIN_CAPS: string = `${ranked('', UNTOUCHED)},
chosen as materialized (
  select q.tid, q.job_id, q.run, q.failures
  from in_queues q
  where q.rank_in_queue <= q.queue_most
  order by q.turn, q.slot, q.level, q.due_at, q.job_id
  limit $most::int
)`

/** Probes of one queue that differ only in priority and kind set. */
interface ProbeRange extends Pick<
  ProbeRow,
  'turn' | 'queue' | 'mark_due' | 'mark_id' | 'queue_most'
> {
  readonly places: ProbeRow['places']
  readonly levels: number[]
  /** The indexes of the kind sets. */
  readonly kind_sets: number[]
}

type SentRange = Omit<ProbeRange, 'kind_sets'> & { readonly kind_sets: number[] | undefined }

/**
 * Probes as the statements take them. A worker has one for each queue, priority and kind set, and most are alike. So
 * the kinds of a kind set are sent once, and neighboring probes are joined into ranges. A range without
 * `kind_sets` stands for all.
 */
export function probeParams(rows: readonly ProbeRow[]): PeekParams {
  const { ranges, kindSets } = rangesOf(rows)
  return { probes: JSON.stringify(ranges), kind_sets: kindSets }
}

/**
 * The same for statements that claim nothing. They probe every queue, and need neither an order nor a queue's cap,
 * so ranges are also joined if they are not neighbors.
 */
export function peekParams(rows: readonly ProbeRow[]): PeekParams {
  const { ranges, kindSets } = rangesOf(rows)
  const joined = new Map<
    string,
    Pick<SentRange, 'queue' | 'levels' | 'kind_sets' | 'mark_due' | 'mark_id'>
  >()
  for (const { turn, queue, levels, kind_sets: ofRange, mark_due, mark_id } of ranges) {
    const key = `${turn} ${String(ofRange)} ${mark_due} ${mark_id}`
    const alike = joined.get(key)
    if (alike === undefined)
      joined.set(key, { queue, levels, kind_sets: ofRange, mark_due, mark_id })
    else alike.levels.push(...levels)
  }
  return { probes: JSON.stringify([...joined.values()]), kind_sets: kindSets }
}

function rangesOf(rows: readonly ProbeRow[]): {
  readonly ranges: readonly SentRange[]
  readonly kindSets: string
} {
  const kindSets = new Map<number, { kind_set: number; kinds: readonly string[]; max: number }>()
  const ofPriorities: ProbeRange[] = []
  let ofPriority: ProbeRange[] = []
  for (const row of rows) {
    const { turn, queue, level, kindSet, kinds, mark_due, mark_id, queue_most, places } = row
    if (!kindSets.has(kindSet))
      kindSets.set(kindSet, { kind_set: kindSet, kinds, max: row.kindSetMax })
    if (ofPriority[0]?.turn !== turn || ofPriority[0].levels[0] !== level) ofPriority = []
    const alike = ofPriority.find((range) => areAlike(range, row))
    if (alike === undefined) {
      const range = {
        turn,
        queue,
        levels: [level],
        kind_sets: [kindSet],
        mark_due,
        mark_id,
        queue_most,
        places,
      }
      ofPriority.push(range)
      ofPriorities.push(range)
    } else alike.kind_sets.push(kindSet)
  }
  const ranges = joinPriorities(ofPriorities).map((range) =>
    kindSets.size > 1 && range.kind_sets.length === kindSets.size
      ? { ...range, kind_sets: undefined }
      : range,
  )
  return { ranges, kindSets: JSON.stringify([...kindSets.values()]) }
}

/** Joins only neighbors, so that the order stays. */
function joinPriorities(ranges: readonly ProbeRange[]): readonly ProbeRange[] {
  const joined: ProbeRange[] = []
  for (const range of ranges) {
    const last = joined.at(-1)
    if (
      last !== undefined &&
      areAlike(last, range) &&
      String(last.kind_sets) === String(range.kind_sets)
    )
      last.levels.push(...range.levels)
    else joined.push(range)
  }
  return joined
}

function areAlike(range: ProbeRange, other: ProbeRange | ProbeRow): boolean {
  return (
    range.turn === other.turn &&
    range.mark_due === other.mark_due &&
    range.mark_id === other.mark_id &&
    range.places === other.places
  )
}
