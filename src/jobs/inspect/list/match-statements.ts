import { firstRows } from '../../../database/statement.ts'
import { CAUSE, IS_ACKNOWLEDGED } from '../dead/death-conditions.ts'
import { errorMatches } from '../dead/error-key.ts'
import type { ErrorParams } from '../dead/error-key.ts'
import { ID_KEY, NAME_KEYS, VALID_INDEXES } from './index-statements.ts'
import type { ListIndex } from './index-statements.ts'
import { waitingMatches } from './waiting-conditions.ts'
import { sqlGroupOf, sqlQueueOf } from '../../../core/stored-queue.ts'

/** A filter as parameters. A field that is null does not restrict. */
export type FilterParams = ErrorParams & {
  readonly states: string
  readonly kinds: string | null
  readonly queues: string | null
  readonly groups: string | null
  /** Why pending jobs wait. */
  readonly waiting: string | null
  readonly created_after: string | null
  readonly created_before: string | null
  readonly finished_after: string | null
  readonly finished_before: string | null
  readonly failed_after: string | null
  readonly causes: string | null
  readonly acknowledged: boolean | null
  readonly dedup_key: string | null
  readonly schedule: string | null
  readonly parent: string | null
  readonly text: string | null
  /** JSON. */
  readonly input: string | null
  /** Whether a field other than `created_before` needs a column of `jobs`: then each job is looked up there. */
  readonly asks_body: boolean
}

export type MatchParams = FilterParams & {
  /** A range of ids. Both bounds are exclusive. */
  readonly after: string
  readonly before: string
  /** Of the filter `id`: the next `bound` of them. */
  readonly ids: string | null
  /** How many jobs of each table the statement reads, matching or not. */
  readonly bound: number
  /** The maximum number of ids that it returns. */
  readonly most: number
}

export type Order = 'asc' | 'desc'

/** A table or part of it with an index in the order of ids. */
interface JobSource {
  readonly rows: string
  /** The condition of the index. */
  readonly here: string
  /** Which of its jobs match, by columns that only it has. */
  readonly among?: string
  /** What a filter compares, besides kind and queue. */
  readonly columns: string
  /** For an optional index: a query for the values of its first column (`name`). Each is a range in the order of ids. */
  readonly ranges?: string
}

type JobSources = Readonly<Record<string, JobSource>>

// Most jobs are completed, so these are read first and the other tables only as far. Dead and cancelled jobs have an
// index of their own, finished_rare.
const SOURCES = {
  completed: {
    rows: 'millrace.finished',
    here: `'completed' = any ($states::text::text[])`,
    among: `s.state = 'completed'`,
    columns: 'state, finished_at',
  },
  rare: {
    rows: 'millrace.finished',
    here: `'{dead,cancelled}' && $states::text::text[] and state <> 'completed'`,
    among: `s.state = any ((select $states::text::text[])::text[])
    and ${errorMatches('s.job_id')}`,
    columns: 'state, finished_at',
  },
  pending: {
    rows: 'millrace.ready',
    here: `'pending' = any ($states::text::text[])`,
    among: waitingMatches,
    columns: 'null::timestamptz as finished_at, reason, due_at, expires_at',
  },
  running: {
    rows: 'millrace.leases',
    here: `'running' = any ($states::text::text[])`,
    columns: 'null::timestamptz as finished_at',
  },
} satisfies JobSources

// There are few jobs of a key that have not ended, and each table has an index for them. `offset 0` keeps conditions on
// the id out, which would offer the planner another index.
export const ofKey = (table: string, kinds = '$kinds::text::text[]'): string => `(
        select r.*
        from (select distinct unnest(${kinds}) as kind) k
        cross join lateral (
          select * from millrace.${table} r where r.kind = k.kind and r.dedup_key = $dedup_key::text offset 0
        ) r
      ) r`

/** The same for a filter by kind and key. */
export const KEYED_SOURCES: JobSources = {
  ...SOURCES,
  pending: { ...SOURCES.pending, rows: ofKey('ready') },
  running: { ...SOURCES.running, rows: ofKey('leases') },
}

// Ended jobs have their key only in `jobs`. The range leaves `jobs_key` as the only index with this order.
const newestOfKey = (kinds = '$kinds::text::text[]'): string => `(
        select f.*
        from (select distinct unnest(${kinds}) as kind) k
        cross join lateral (
          select id from millrace.jobs j
          where j.kind = k.kind and j.dedup_key between $dedup_key::text and $dedup_key::text
          order by j.dedup_key desc, j.id desc
          limit 1
        ) j
        cross join lateral (select * from millrace.finished f where f.job_id = j.id limit 1) f
      ) r`

/** The same for a signal, which a dead job gets only if it is the newest of its key. */
export const SIGNAL_RECEIVER_SOURCES: JobSources = {
  ...KEYED_SOURCES,
  rare: { ...SOURCES.rare, rows: newestOfKey() },
}

// A custom plan that knew the number of kinds would look cheaper than the generic one.
const OPAQUE_KINDS = '(select $kinds::text::text[])'

/** The rows of `SIGNAL_RECEIVER_SOURCES` that have one of the `$states`. */
export const RECEIVERS_OF_KEY: string = `select job_id, finished_at
  from (
    select job_id, 'pending' as state, null::timestamptz as finished_at from ${ofKey('ready', OPAQUE_KINDS)}
    union all
    select job_id, 'running', null from ${ofKey('leases', OPAQUE_KINDS)}
    union all
    select job_id, state, finished_at from ${newestOfKey(OPAQUE_KINDS)}
  ) receivers
  where state = any ((select $states::text::text[])::text[])`

/** The same with an optional index. The statement must begin with `indexedNames`. */
export function indexedSources(index: ListIndex): JobSources {
  const indexed = (source: JobSource, states: string): JobSource => ({
    ...source,
    here: `${NAME_KEYS[index]} = ranges.name`,
    ranges: `(
    select state || name as name
    from names cross join unnest('{${states}}'::text[]) state
    where state = any ($states::text::text[])
  ) ranges`,
  })
  return {
    ...SOURCES,
    completed: indexed(SOURCES.completed, 'completed'),
    rare: indexed(SOURCES.rare, 'dead,cancelled'),
  }
}

/** `names` has the requested kinds or queues. It is empty unless `valid` lists the index, or each would cost a table scan. */
export const indexedNames = (index: ListIndex): string => `valid as materialized (
  select ${VALID_INDEXES} as indexes
),
names as materialized (
  select distinct name
  from unnest($${index}s::text::text[]) name
  where (select '${index}' = any (string_to_array(indexes, ',')) from valid)
)`

// A subquery is evaluated once, an expression for each job.
export const NAMES_MATCH: string = `($kinds::text is null or s.kind = any ((select $kinds::text::text[])::text[]))
    and (
      $queues::text is null
      or s.queue = any ((select $queues::text::text[])::text[])
      or ${sqlQueueOf('s.queue')} = any ((select $queues::text::text[])::text[])
    )
    and ($groups::text is null or ${sqlGroupOf('s.queue')} = any ((select $groups::text::text[])::text[]))`

export const SOURCE_MATCHES: string = `${NAMES_MATCH}
    and ($finished_after::text is null or s.finished_at > (select $finished_after::text::timestamptz))
    and ($finished_before::text is null or s.finished_at < (select $finished_before::text::timestamptz))`

export const CREATED_BEFORE = `j.created_at < (select $created_before::text::timestamptz)`

export const BODY_MATCHES: string = `($created_after::text is null or j.created_at > (select $created_after::text::timestamptz))
          and ($causes::text is null or (select ${CAUSE} from millrace.finished f where f.job_id = j.id) = any ($causes::text::text[]))
          and ($acknowledged::boolean is null or $acknowledged::boolean = (select ${IS_ACKNOWLEDGED} from millrace.finished f where f.job_id = j.id))
          and ($failed_after::text is null or $failed_after::text::timestamptz < coalesce(
            (select case when d.reason <> 'expired' then d.finished_at end from millrace.finished d where d.job_id = j.id),
            (
              select max(case when e.outcome in ('retried', 'stale-recovered') or e.reason <> 'expired' and e.outcome = 'dead' then e.at end)
              from millrace.journal e
              where e.job_id = j.id
            )
          ))
          and ($dedup_key::text is null or j.dedup_key = $dedup_key::text)
          and ($text::text is null or strpos(j.payload::text, $text::text) > 0)
          and ($input::text is null or millrace.payload_contains(j.payload, (select $input::text::jsonb)))`

// A job is looked up only for a filter that needs it. A job that ended before a time was also created before it.
const matches = ({ among }: JobSource): string => `${among ?? 'true'}
    and ${SOURCE_MATCHES}
    and (
      $created_before::text is null
      or s.finished_at < (select $created_before::text::timestamptz)
      or (select ${CREATED_BEFORE} from millrace.jobs j where j.id = s.job_id limit 1)
    )
    and (
      not $asks_body::boolean
      or (
        select ${BODY_MATCHES} and ($schedule::text is null or j.schedule = $schedule::text)
        from millrace.jobs j
        where j.id = s.job_id
        limit 1
      )
    )`

// How far the completed jobs were read: up to the bound, or until enough were found.
const EDGE = {
  asc: `<= coalesce(
          (select job_id from completed_end),
          (select max(job_id) from completed having count(*) = $most::int),
          $before::text
        )`,
  desc: `>= coalesce(
          (select job_id from completed_end),
          (select min(job_id) from completed having count(*) = $most::int),
          $after::text
        )`,
}

// If `ready` was analyzed while empty, the planner expects one row, and would sort all of `ready_claim`. The series
// adds no rows, but raises that estimate, so that a plan which stops early wins (ADR 5).
function firstJobs({ rows, here, columns }: JobSource, order: Order, conditions: string): string {
  const selected = `select job_id, kind, queue, ${columns}`
  if (rows !== SOURCES.pending.rows) {
    return `${selected}
      from ${rows}
      where ${here} and job_id > $after::text and job_id < $before::text${conditions}
      order by job_id ${order}
      limit $bound::int`
  }
  return firstRows(
    `${selected}, generate_series(1, (select 1))
      from ${rows}
      where ${here} and job_id > (select $after::text) and job_id < (select $before::text)${conditions}
      order by job_id ${order}`,
    '$bound',
    `job_id ${order}`,
  )
}

// Reading ends as soon as enough jobs match. If too few do, and there are more to read, the result says how far the
// statement read.
const scanSource = (name: string, source: JobSource, order: Order): string => {
  const range = name === 'completed' ? '' : ` and job_id ${EDGE[order]}`
  return `${name} as materialized (
  select s.job_id
  from (${firstJobs(source, order, range)}) s
  where ${matches(source)}
  order by s.job_id ${order}
  limit $most::int
),
${name}_end as materialized (
  select job_id
  from (${firstJobs(source, order, `${range} and (select count(*) from ${name}) < $most::int`)}) e
  limit 1 offset $bound::int - 1
)`
}

// The jobs of a range are scattered across the table, so each costs more than in a scan.
const RANGE_BOUND = '(select greatest($bound::int / 8 / greatest(count(*), 1), 1) from names)'

const upTo = (order: Order): string => (order === 'asc' ? '<=' : '>=')

// The first limit hides the size of a range from the planner, so that it never sorts one. The second keeps the estimated
// cost independent of the table, as in `firstRows`.
const rangeJobs = ({ rows, here, columns }: JobSource, order: Order, edge: string): string => `
      select * from (
        select ${ID_KEY} as job_id, kind, queue, ${columns}
        from ${rows}
        where ${here} and ${ID_KEY} > $after::text and ${ID_KEY} < $before::text${edge}
        order by ${ID_KEY} ${order}
        limit ${RANGE_BOUND}
      ) r
      limit $bound::int`

// Like `scanSource`. One range may reach its bound although others have filled the page, and then ends the page early.
const scanRanges = (name: string, source: JobSource, order: Order): string => {
  const edge = name === 'completed' ? '' : ` and ${ID_KEY} ${EDGE[order]}`
  const pageEnd = ` and ${ID_KEY} ${upTo(order)} coalesce(
          (select ${order === 'asc' ? 'max' : 'min'}(job_id) from ${name} having count(*) = $most::int),
          ${order === 'asc' ? '$before::text' : '$after::text'}
        )`
  return `${name} as materialized (
  select m.job_id
  from ${source.ranges}
  cross join lateral (
    select s.job_id
    from (${rangeJobs(source, order, edge)}
    ) s
    where ${matches(source)}
    order by s.job_id ${order}
    limit $most::int
  ) m
  order by m.job_id ${order}
  limit $most::int
),
${name}_end as materialized (
  select e.job_id
  from ${source.ranges}
  cross join lateral (${rangeJobs(source, order, edge + pageEnd)} offset ${RANGE_BOUND} - 1
  ) e
  order by e.job_id ${order}
  limit 1
)`
}

/** Whether a statement with an optional index left the page unfinished, and a scan would have got further. */
export const prefersScan = (order: Order): string => `(select case
    when scanned.looked_until is null or (select count(*) from found) = $most::int then false
    else coalesce(${Object.values(SOURCES)
      .map(
        (source) => `(
      select false
      from (${firstJobs(source, order, ` and job_id ${upTo(order)} scanned.looked_until`)}) e
      limit 1 offset $bound::int - 1
    )`,
      )
      .join(', ')}, true)
  end from scanned)`

/**
 * Finds the next ids that match a filter. Each table is read along an index in the order of ids, at most $bound rows of
 * each. So a filter that matches little costs no more than one that matches everything.
 *
 * - `completed`, `rare` (dead or cancelled), `pending` and `running` have the matches of each source.
 * - `completed_end`, `rare_end` and so on have the id at which that source reached its bound, if it did.
 * - `scanned` has the first of those ids, up to which all matches are known. Null: no bound was reached.
 * - `found` merges the matches up to that id, and keeps the first `$most`.
 */
export const foundJobs = (order: Order, sources: JobSources = SOURCES): string => `${Object.entries(
  sources,
)
  .map(([name, source]) =>
    (source.ranges === undefined ? scanSource : scanRanges)(name, source, order),
  )
  .join(',\n')},
scanned as materialized (
  select ${order === 'asc' ? 'min' : 'max'}(job_id) as looked_until
  from (
    ${Object.keys(sources)
      .map((name) => `select job_id from ${name}_end`)
      .join('\n    union all ')}
  ) ends
),
found as materialized (
  select m.job_id
  from (
    ${Object.keys(sources)
      .map((name) => `select job_id from ${name}`)
      .join('\n    union all ')}
  ) m
  cross join scanned
  where scanned.looked_until is null or m.job_id ${upTo(order)} scanned.looked_until
  order by m.job_id ${order}
  limit $most::int
)`

/**
 * How many jobs were read for `found` (`looked_count`), and the last of them (`looked_last`). If `found` is full, its
 * last job is on the next page, and does not count.
 */
export const countedJobs = (order: Order, sources: JobSources = SOURCES): string =>
  counted(
    order,
    Object.entries(sources)
      .map(([name, source]) => {
        const { ranges } = source
        const edge = `${upTo(order)} (select job_id from edge)`
        if (ranges !== undefined) {
          return `select r.job_id from ${ranges} cross join lateral (${rangeJobs(source, order, ` and ${ID_KEY} ${edge}`)}) r`
        }
        // The walk over completed jobs passes dead and cancelled ones, too.
        const once = name === 'rare' ? ` and not 'completed' = any ($states::text::text[])` : ''
        return `select job_id from (${firstJobs(source, order, `${once} and job_id ${edge}`)}) r`
      })
      .join('\n    union all\n    '),
  )

/** `edge` is the last id that the page covers. `counted` counts `jobs`, which must end there. */
export const counted = (order: Order, jobs: string): string => {
  const last = order === 'asc' ? 'max' : 'min'
  return `edge as materialized (
  select coalesce(
    (
      select job_id
      from found
      where (select count(*) from found) = $most::int
      order by job_id ${order === 'asc' ? 'desc' : 'asc'}
      limit 1 offset 1
    ),
    (select looked_until from scanned),
    ${order === 'asc' ? '$before::text' : '$after::text'}
  ) as job_id
),
counted as materialized (
  select count(*)::int4 as looked_count, ${last}(job_id) as looked_last
  from (
    ${jobs}
  ) jobs
)`
}
