import { MAX_WAITING_EVENTS } from '../../core/counts.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { decided } from '../../journal/decisions.ts'
import type { DecisionParams } from '../../journal/decisions.ts'

export interface StreamRow {
  readonly stream: string
  readonly head: number
  readonly events: number
  readonly waiting: number
}

// The count is capped, so that a large backlog does not make it slow.
const WAITING = (stream: string): string => `
  (
    select count(*)::int4
    from (select from millrace.event_inbox i where i.stream = ${stream} limit ${MAX_WAITING_EVENTS}) w
  )`

const END = (stream: string, direction: 'asc' | 'desc'): string => `
  (
    select e.event_offset
    from millrace.events e
    where e.stream = ${stream}
    order by e.event_offset ${direction}
    limit 1
  )`

// Offsets have no gaps, so the number of events is the difference between the first and the last
// one.
export const listStreams: Statement<Record<string, never>, StreamRow> = statement(
  'list_streams',
  `
with recursive inbox(stream) as (
  (select stream from millrace.event_inbox order by stream limit 1)
  union all
  select (
    select i.stream from millrace.event_inbox i where i.stream > s.stream order by i.stream limit 1
  )
  from inbox s
  where s.stream is not null
)
select
  s.stream,
  coalesce(ends.head, 0)::float8 as head,
  coalesce(ends.head - ends.first + 1, 0)::float8 as events,
  ends.waiting
from (
  select stream from millrace.streams
  union
  select stream from inbox where stream is not null
) s
cross join lateral (
  select ${END('s.stream', 'desc')} as head, ${END('s.stream', 'asc')} as first, ${WAITING('s.stream')} as waiting
) ends
order by s.stream`,
)

export interface ConsumerListRow {
  readonly consumer: string
  readonly saved_offset: number
  readonly lag: number
  readonly holder: string | null
}

// Events without an offset count for every consumer.
export const listConsumers: Statement<{ stream: string }, ConsumerListRow> = statement(
  'list_consumers',
  `
with ends as materialized (
  select
    coalesce(${END('$stream::text', 'desc')}, 0) as head,
    coalesce(${END('$stream::text', 'asc')}, 1) as first,
    ${WAITING('$stream::text')} as waiting
)
select
  c.consumer,
  coalesce(c.saved_offset, 0)::float8 as saved_offset,
  (greatest(0, ends.head - greatest(coalesce(c.saved_offset, 0), ends.first - 1)) + ends.waiting)::float8 as lag,
  case when c.lease_ends_at > $now::text::timestamptz then c.holder end as holder
from millrace.consumers c
cross join ends
where c.stream = $stream::text
order by c.consumer`,
)

/**
 * Deletes up to `most` events from the front of a stream: those before an offset, or before the
 * first one that was published at `since` or later. Never deletes the last event, because its row
 * has the largest offset.
 */
export const trimEvents: Statement<
  { stream: string; after: number; before: number | null; since: string | null; most: number },
  { removed: number; looked_until: number | null }
> = statement(
  'trim_events',
  `
with piece as materialized (
  select e.event_offset, e.published_at
  from millrace.events e
  where e.stream = $stream::text
    and e.event_offset > $after::float8::bigint
    and ($before::float8 is null or e.event_offset < $before::float8::bigint)
    and e.event_offset < ${END('$stream::text', 'desc')}
  order by e.event_offset
  limit $most::int
),
to_delete as materialized (
  select event_offset
  from piece
  where $since::text is null
    or event_offset < coalesce(
      (select min(event_offset) from piece where published_at >= $since::text::timestamptz),
      9223372036854775807
    )
),
deleted as (
  delete from millrace.events e
  where e.stream = $stream::text
    and e.event_offset = any (array(select event_offset from to_delete))
  returning 1
)
select
  (select count(*) from deleted)::int4 as removed,
  (select max(event_offset) from to_delete)::float8 as looked_until`,
)

const REMOVED_CONSUMER = `json_build_object('before', json_build_object('consumer', consumer, 'offset', coalesce(saved_offset, 0)))`

// A locked row is skipped: a batch is being committed, so the consumer is in use.
export const deleteConsumer: Statement<
  { stream: string; consumer: string } & DecisionParams,
  { consumer: string }
> = statement(
  'delete_consumer',
  `
with free as materialized (
  select c.token
  from millrace.consumers c
  where c.stream = $stream::text
    and c.consumer = $consumer::text
    and (c.holder is null or c.lease_ends_at <= $now::text::timestamptz)
  for update skip locked
),
deleted as (
  delete from millrace.consumers c
  where c.stream = $stream::text
    and c.consumer = $consumer::text
    and (select count(*) from free) = 1
  returning c.stream, c.consumer, c.saved_offset
),
${decided('remove-consumer', { name: 'stream', change: REMOVED_CONSUMER, changed: 'deleted' })}
select consumer
from deleted`,
)
