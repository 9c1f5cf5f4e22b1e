import { HINTS_FIT } from '../../database/notifier/notification-queue.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

/** A consumer of a stream. */
export type ConsumerKey = { readonly stream: string; readonly consumer: string }

// Creates the row of a new consumer. Waits for an open transaction that creates the same one.
export const insertConsumer: Statement<ConsumerKey, { consumer: string }> = statement(
  'make_consumer',
  `
insert into millrace.consumers (stream, consumer, token)
values ($stream::text, $consumer::text, 0)
on conflict (stream, consumer) do nothing
returning consumer`,
)

/**
 * Takes the lease on a consumer's name if it is free, has ended, or is this holder's own, because
 * the response was lost. If the row is locked, because a batch is just being committed, it does not
 * wait.
 */
export const takeConsumer: Statement<
  ConsumerKey & { holder: string; lease_ms: number },
  { token: number }
> = statement(
  'take_consumer',
  `
with free as materialized (
  select c.token
  from millrace.consumers c
  where c.stream = $stream::text
    and c.consumer = $consumer::text
    and (c.holder is null or c.holder = $holder::text or c.lease_ends_at <= $now::text::timestamptz)
  for update skip locked
),
taken as (
  update millrace.consumers c
  set
    holder = $holder::text,
    lease_ends_at = $now::text::timestamptz + $lease_ms::float8 * interval '1 millisecond',
    token = c.token + 1
  where c.stream = $stream::text
    and c.consumer = $consumer::text
    and (c.holder is null or c.holder = $holder::text or c.lease_ends_at <= $now::text::timestamptz)
    and (select count(*) from free) = 1
  returning c.token
)
select token::float8 as token from taken`,
)

export interface ConsumerRow {
  readonly token: number
  readonly saved_offset: number | null
  readonly holder: string | null
  readonly lease_ends_at: number | null
}

// Reads the row after `take_consumer`. That must be a separate statement, because a batch of the
// previous holder may have been committed between the snapshot and the lock of `take_consumer`.
export const readConsumer: Statement<ConsumerKey, ConsumerRow> = statement(
  'look_at_consumer',
  `
select
  token::float8 as token,
  saved_offset::float8 as saved_offset,
  holder,
  (extract(epoch from lease_ends_at) * 1000)::float8 as lease_ends_at
from millrace.consumers
where stream = $stream::text and consumer = $consumer::text`,
)

const GUARD = `
  c.stream = $stream::text
    and c.consumer = $consumer::text
    and c.token = $token::float8::bigint
    and c.holder is not null`

// Renews the lease and saves the acknowledged offset, if it is greater. A locked row is skipped.
// `look_at_consumer` then tells whether the lease is lost.
export const renewConsumer: Statement<
  ConsumerKey & { token: number; offset: number | null; lease_ms: number },
  { lease_ends_at: number }
> = statement(
  'keep_consumer',
  `
with held as materialized (
  select c.token
  from millrace.consumers c
  where ${GUARD}
  for no key update skip locked
)
update millrace.consumers c
set
  saved_offset = greatest(c.saved_offset, $offset::float8::bigint),
  lease_ends_at = greatest(
    c.lease_ends_at,
    $now::text::timestamptz + $lease_ms::float8 * interval '1 millisecond'
  )
where ${GUARD}
  and (select count(*) from held) = 1
returning (extract(epoch from c.lease_ends_at) * 1000)::float8 as lease_ends_at`,
)

// Saves the last offset, frees the name, and notifies those that wait for it. A locked row is
// skipped.
export const releaseConsumer: Statement<
  ConsumerKey & { token: number; offset: number | null; is_announced: boolean },
  { freed: number }
> = statement(
  'release_consumer',
  `
with held as materialized (
  select c.token
  from millrace.consumers c
  where ${GUARD}
  for no key update skip locked
),
freed as (
  update millrace.consumers c
  set
    saved_offset = greatest(c.saved_offset, $offset::float8::bigint),
    holder = null,
    lease_ends_at = null
  where ${GUARD}
    and (select count(*) from held) = 1
  returning c.stream
),
hints as (
  select count(pg_notify('{{channel}}', 'consumer ' || stream)) as sent
  from freed
  where $is_announced::boolean and ${HINTS_FIT}
)
select (select count(*) from freed)::int4 as freed
from hints
where sent is not null`,
)

export type MoveParams = ConsumerKey & {
  readonly token: number
  readonly began_at: number
  readonly offset: number
}

// The last statement in the transaction of a batch. Checks the token and the offset at which the
// batch began. If a commit of the same batch is still running, it waits for that, and then changes
// nothing.
export const moveConsumer: Statement<MoveParams, { token: number }> = statement(
  'move_consumer',
  `
update millrace.consumers c
set saved_offset = $offset::float8::bigint
where ${GUARD}
  and coalesce(c.saved_offset, 0) = $began_at::float8::bigint
returning c.token::float8 as token`,
)

// Saves an offset without a lease. It never goes back, and never beyond the last event.
export const saveOffset: Statement<
  ConsumerKey & { offset: number },
  { head: number; is_saved: boolean }
> = statement(
  'save_offset',
  `
with head as materialized (
  select coalesce((
    select e.event_offset
    from millrace.events e
    where e.stream = $stream::text
    order by e.event_offset desc
    limit 1
  ), 0) as head
),
saved as (
  insert into millrace.consumers as c (stream, consumer, saved_offset, token)
  select $stream::text, $consumer::text, $offset::float8::bigint, 0
  from head
  where head >= $offset::float8::bigint
  on conflict (stream, consumer) do update
  set saved_offset = excluded.saved_offset
  where coalesce(c.saved_offset, -1) < excluded.saved_offset
  returning 1
)
select head::float8 as head, exists (select from saved) as is_saved
from head`,
)
