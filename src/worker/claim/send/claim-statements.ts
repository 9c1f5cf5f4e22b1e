import { MAX_INT4, NOW, statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { FIRST_DUE, PROBES, WITHIN_CAPS, HAS_GROUPS } from './due-rows.ts'
import type { ProbeParams } from './due-rows.ts'
import { CUTOFF } from '../capacity/last-chance.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { ClaimedRow } from '../../claimed-row.ts'

/** The claim number of a lease that was created by an enqueue. The column is null then. */
export const NO_CLAIM = 0

/**
 * All jobs of a claim in one row, as a few long strings that the client splits. With a row of
 * eleven columns for each job, most of them always the same, the client needs twice as long
 * (ADR 13). Each string is null if no job was due.
 *
 * `ids`, `due` and `keys` have one order, and `body_ids`, `created` and `payloads` another, so that the server need
 * not join them.
 */
export interface ClaimResponse {
  /** Separated by commas. */
  readonly ids: string | null
  /** When each job was due, in microseconds since the epoch, separated by commas. */
  readonly due: string | null
  /** A JSON array with the dedup key of each job. Null if none has one. */
  readonly keys: string | null
  /** A JSON array of `UnusualJob`: the jobs that differ from the defaults. */
  readonly unusual: string | null
  /** The jobs that have a payload, separated by commas. `SAME_IDS` if that equals `ids`. */
  readonly body_ids: string | null
  /** When each job was enqueued, in milliseconds since the epoch, separated by commas. */
  readonly created: string | null
  /** Separated by `RECORD_SEPARATOR`. A long payload is `OMITTED`. */
  readonly payloads: string | null
  /** A JSON array of `Stamp`: the jobs whose options differ from the defaults, whose input has changed, or that a schedule has created. */
  readonly stamps: string | null
  /** The claim ended before a job that must not be prefetched. */
  readonly is_truncated: boolean
}

export type PackedJobs = Omit<ClaimResponse, 'is_truncated'>

/** A long carry is `OMITTED`. */
export type UnusualJob = readonly [
  id: string,
  kind: string,
  queue: StoredQueue,
  priority: number,
  leaseMs: number,
  run: number,
  failures: number,
  carry: string | null,
]

export type Stamp = readonly [
  id: string,
  options: string | null,
  inputVersion: number | null,
  scheduledAt: number | null,
]

/** Placeholder for a value that is read later, with `claimed_texts`. It is not valid JSON. */
export const OMITTED = '*'

/** Precedes a carry that has saved follow-ups. A column for that would need a second lookup in each claim. */
export const WITH_FOLLOW_UPS = '+'

export function hasSavedFollowUps({ carry }: ClaimedRow): boolean {
  return carry?.startsWith(WITH_FOLLOW_UPS) === true
}

export const SAME_IDS = '='

export type ClaimDefaultParams = {
  readonly usual_kind: string
  readonly usual_queue: StoredQueue
  readonly usual_priority: number
  readonly usual_lease_ms: number
  readonly usual_options: string | null
}

export type ClaimParams = ProbeParams &
  ClaimDefaultParams & {
    /** How many jobs can start at once. Any further ones are prefetched. */
    readonly idle: number
  }

// Exact to the microsecond. All of it is computed in float8, because `extract` returns numeric, which is
// slow.
const milliseconds = (column: string): string =>
  `round(date_part('epoch', ${column}) * 1000000) / 1000`

// A shorter lease could be over before the job reaches its worker. The job would be claimed again and
// again, and never run.
export const LEASE = 'greatest(lease_ms, 500)'

interface TakeOptions {
  readonly limit?: string
  /** The value of `leases.limited_queue`. */
  readonly limitedQueue?: string
  readonly dueAt?: string
  /** The value of `leases.slot`. */
  readonly slot?: string | undefined
}

// `deleted` removes the `chosen` rows, which are locked, by ctid. `leased` inserts a lease for each row that it returned.
//
// A lease that is there already, left by a claim whose response was lost, does not fail the claim.
// The statement checks for such leases itself, because `on conflict` writes a record to the WAL for
// each row.
//
// A job without a payload, which should not exist, is returned with null.
//
// No value of one row can fail the claim of the others. The length of a lease that was written
// manually is limited, and after the largest number of a run the next one is 2. No write of the
// earlier run 2 can still be in flight then.
export const take = (
  leaseMs: string,
  { limit = 'all', limitedQueue, dueAt = 'due_at', slot }: TakeOptions = {},
): string => `
deleted as (
  delete from millrace.ready
  where ctid = any (array(select tid from chosen limit ${limit}))
  returning
    job_id, queue, kind, priority, due_at, expires_at, least(lease_ms, ${MAX_INT4}) as lease_ms, run, failures,
    dedup_key
),
leased as (
  insert into millrace.leases (
    job_id, worker, queue, kind, priority, started_at, lease_ends_at, due_at, expires_at, lease_ms, run, failures, dedup_key,
    claim${limitedQueue === undefined ? '' : ', limited_queue'}${slot === undefined ? '' : ', slot'}
  )
  select
    job_id, $worker::text, queue, kind, priority, ${NOW}, ${NOW} + ${leaseMs} * interval '1 millisecond',
    ${dueAt}, expires_at, ${LEASE}, case when run < ${MAX_INT4} then run + 1 else 2 end, failures, dedup_key,
    $claim::int${limitedQueue === undefined ? '' : `, ${limitedQueue}`}${slot === undefined ? '' : `, ${slot}`}
  from deleted
  where (job_id = any (array(
    select l.job_id from millrace.leases l where l.job_id = any (array(select g.job_id from deleted g))
  ))) is not true
  returning job_id, run, kind, queue, priority, failures, due_at, lease_ms, lease_ends_at, dedup_key
)`

const LEASED = `
from leased l
left join lateral (select payload, options, created_at, input_version, boundary from millrace.jobs j where j.id = l.job_id limit 1) j on true`

// Only runs and merges leave a carry, so for most first runs the statement skips the lookup.
const carryOf = (text: string): string => `
    case
      when l.run > 1 or l.dedup_key is not null
      then (select ${text} from millrace.carries c where c.job_id = l.job_id)
    end`

// The values of 1 000 jobs must fit into the longest string that the server and JavaScript allow. A
// value that takes up to 2 000 bytes in the table has at most half a megabyte, even if it is
// compressed.
const unlessLong = (json: string, text = `${json}::text`): string => `
      case
        when pg_column_size(${json}) > 2000 and octet_length(${json}::text) > 100000 then '${OMITTED}'
        else ${text}
      end`

const CARRY_TEXT = `case when c.follow_ups_from is null then '' else '${WITH_FOLLOW_UPS}' end || c.carry::text`

export const bodiesOf = (jobs: string): string => `
bodies as materialized (
  select j.id, j.payload, j.options::text as options, j.created_at, j.input_version, j.boundary
  from millrace.jobs j
  where j.id = any (array(select job_id from ${jobs}))
)`

/** The columns of a `ClaimResponse`. */
export const RESPONSE_COLUMNS: string = `lists.*,
  case when texts.body_ids = lists.ids then '${SAME_IDS}' else texts.body_ids end as body_ids,
  texts.created, texts.payloads, texts.stamps`

/**
 * The `from` clause of a `ClaimResponse`, from `leased` and `bodies`. Payloads are read in the order of their ids and not
 * joined. The client puts them together.
 */
export const responseFrom = (bodyFilter: string): string => `
from (
  select
    string_agg(l.job_id, ',') as ids,
    string_agg((date_part('epoch', greatest(l.due_at, 'epoch')) * 1000000)::int8::text, ',') as due,
    case when count(l.dedup_key) > 0 then json_agg(l.dedup_key)::text end as keys,
    json_agg(json_build_array(
      l.job_id, l.kind, l.queue, l.priority, l.lease_ms, l.run, l.failures, l.carry
    )) filter (where (
      l.kind = $usual_kind::text
      and l.queue = $usual_queue::text
      and l.priority = $usual_priority::int
      and l.lease_ms = $usual_lease_ms::float8
      and l.run = 1
      and l.failures = 0
      and l.carry is null
    ) is not true)::text as unusual
  from (select l.*,${carryOf(unlessLong('c.carry', CARRY_TEXT))} as carry from leased l offset 0) l
) lists
cross join (
  select
    string_agg(j.id, ',') as body_ids,
    string_agg((date_part('epoch', greatest(least(j.created_at, '9999-12-31Z'), 'epoch')) * 1000)::int8::text, ',') as created,
    string_agg(${unlessLong('j.payload')}, E'\\x1E') as payloads,
    json_agg(json_build_array(j.id, j.options, j.input_version, ${milliseconds('j.boundary')}))
      filter (where j.options is distinct from $usual_options::text or j.input_version is not null or j.boundary is not null)::text as stamps
  from bodies j
  where ${bodyFilter}
) texts`

/** The filter for `responseFrom` in a claim with a `CUTOFF`. */
export const BEFORE_CUTOFF =
  'not exists (select from cutoff) or j.id in (select job_id from leased)'

const AS_ONE_ROW = `${bodiesOf('chosen')},${CUTOFF},${take(LEASE, { limit: '(select size from cutoff)' })}
select ${RESPONSE_COLUMNS}, exists (select from cutoff) as is_truncated${responseFrom(BEFORE_CUTOFF)}`

const AS_ROWS = `
select
  l.job_id, l.run, $claim::int as claim, l.kind, l.queue, l.priority::int4 as priority, l.failures,
  ${milliseconds('l.due_at')} as due_at,
  coalesce(${milliseconds('j.created_at')}, 0) as created_at, l.dedup_key,
  l.lease_ms::float8 as lease_ms,
  ${milliseconds('l.lease_ends_at')} as lease_ends_at,
  j.payload::text as payload, j.input_version::float8 as input_version, ${milliseconds('j.boundary')} as scheduled_at,
  j.options::text as options,${carryOf(CARRY_TEXT)} as carry${LEASED}`

export const claimJobs: Statement<ClaimParams, ClaimResponse> = statement(
  'claim_jobs',
  `with ${PROBES}, ${FIRST_DUE}, ${AS_ONE_ROW}`,
)

export const claimJobsWithinCaps: Statement<ClaimParams, ClaimResponse> = statement(
  'claim_jobs_within_caps',
  `with ${PROBES}, ${WITHIN_CAPS}, ${AS_ONE_ROW}`,
)

/** The payload and carry that were too long for the claim. */
export const claimedTexts: Statement<{ id: string }, { payload: string; carry: string | null }> =
  statement(
    'claimed_texts',
    `
select
  j.payload::text as payload,
  (select ${CARRY_TEXT} from millrace.carries c where c.job_id = j.id) as carry
from millrace.jobs j
where j.id = $id::text`,
  )

// For `mill.claim`. The caller may choose the length of the lease. If the job is claimed again
// later, its own lease applies. A claim without jobs returns one row without an id.
export const claimHandles: Statement<
  ProbeParams & { lease_ms: number | null },
  (
    | Omit<ClaimedRow, 'crashes' | 'decoded' | 'meanLength' | 'isReturned' | 'limitCheck'>
    | { readonly job_id: null }
  ) & {
    readonly has_groups: boolean
  }
> = statement(
  'claim_handles',
  `with ${PROBES}, ${FIRST_DUE}, ${take(`coalesce($lease_ms::float8, ${LEASE})`)}
select claimed.*, g.has_groups
from (select ${HAS_GROUPS} as has_groups) g
left join (${AS_ROWS}
) claimed on true`,
)
