import { sqlQueueOf } from '../../../core/stored-queue.ts'

// Parts of statements that read a row `c` of the function `queue_capacity` or `limit_capacity`.

/** The values of `ready.slot` (ADR 58). */
export const SLOTS = ['own', 'shared', 'offered'] as const
export type Slot = (typeof SLOTS)[number]
export const SLOT_ROWS: string = `unnest('{${SLOTS.join()}}'::text[])`

/** For a row `r` of `ready`, in the form of the index `ready_slots`. */
export const hasSlotIn = (slot: string, stored: string): string =>
  `r.slot is not null and r.slot || r.queue = ${slot} || ${stored}`

/** The same for a queue with its groups, in the form of `ready_slots_due`. */
export const hasSlotInQueue = (slot: string, queue: string): string =>
  `r.slot is not null and r.slot || ${sqlQueueOf('r.queue')} = ${slot} || ${queue}`

/** Whether a limit in this row of `queue_limits` counts jobs. */
export const countsJobs = (l: string): string =>
  `'jobs' in ((${l}.declared || ${l}.override) ->> 'counts', (${l}.declared || ${l}.override) ->> 'groupCounts')`

/** The slot to pass to `limit_capacity`. If declarations disagree on what rates count, every run pays, as with an offered slot. */
export const billedSlot = (slot: string, queue: string): string => `coalesce((
  select 'offered' from millrace.queue_limits billed
  where billed.queue = ${queue} and ${slot} is not null
    and billed.declared ? 'rateCounts' and not billed.override ? 'counts'
), ${slot})`

/** A row `b` for each token bucket. `counts` is null if the job has paid already. */
export const bucketsOf = (c: string): string =>
  `jsonb_to_recordset(${c}.buckets) as b(name text, rate jsonb, counts text, tokens float8, tokens_per_ms float8, bucket_size float8)`

const NO_LIMIT = 1_000_000
// A bucket that should hold exactly one token may hold a little less, by rounding.
export const TOKEN_TOLERANCE = '1e-9'

export const freeSlots = (c: string): string =>
  `greatest(0, coalesce(${c}.concurrency - ${c}.running, ${NO_LIMIT}))`

/** How many jobs of cost 1 may start at once, or within some milliseconds. */
export const startable = (c: string, withinMs = 0): string => {
  const tokens =
    withinMs === 0 ? `${c}.tokens` : `${c}.tokens + coalesce(${c}.tokens_per_ms, 0) * ${withinMs}`
  const isHeld =
    withinMs === 0
      ? `${c}.held_until is not null`
      : `${c}.held_until > $now::text::timestamptz + interval '${withinMs} ms'`
  return `case
      when ${isHeld} then 0
      else greatest(0, least(${freeSlots(c)}, floor(${tokens} + ${TOKEN_TOLERANCE})))::int
    end`
}

/** Milliseconds until the bucket has a token. Null without a rate. Rounding never makes it 0 while no job may start. */
export const untilToken = (c: string, tokens = `${c}.tokens`): string =>
  `ceil((1 - ${TOKEN_TOLERANCE} / 2 - ${tokens}) / ${c}.tokens_per_ms)`

/** Milliseconds until neither the rate nor a hold keeps a job from starting. */
export const untilStart = (c: string, tokens?: string, now = '$now::text::timestamptz'): string =>
  `greatest(0, ${untilToken(c, tokens)}, ceil(date_part('epoch', ${c}.held_until - ${now}) * 1000))`
