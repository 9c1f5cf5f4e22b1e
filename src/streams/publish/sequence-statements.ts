import { HINTS_FIT } from '../../database/notifier/notification-queue.ts'
import { statement, ELAPSED_MS } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

export interface SequencedRow {
  /** How many events have left the inbox, including duplicates. */
  readonly moved: number
  /** Another session is assigning offsets in this stream, so this call did nothing. */
  readonly skipped: boolean
  /** The largest offset, and the `place` in the inbox that this event had. 0 if there is none. */
  readonly head: number
  readonly head_place: number
  /** How long the server has worked, in milliseconds. */
  readonly worked: number
}

// Assigns offsets. Runs outside of transactions, so that the stream's row is locked no longer than
// this takes. Running it twice changes nothing, so it is sent again after a lost response.
export const sequenceEvents: Statement<
  { stream: string; mark: number; most: number; is_announced: boolean },
  SequencedRow
> = statement(
  'sequence_events',
  `
select
  s.moved, s.skipped, s.head::float8 as head, s.head_place::float8 as head_place,
  ${ELAPSED_MS} as worked
from millrace.sequence_events(
  $stream::text,
  $mark::float8::bigint,
  $most::int,
  $now::text::timestamptz,
  $is_announced::boolean and ${HINTS_FIT}
) s`,
)

/** The `place` of an event that was committed late. Null if there is none. */
export interface LateRow {
  readonly place: number | null
  /** How long the server has worked, in milliseconds. */
  readonly worked: number
}

// Scans for events before `mark` that were committed late. It changes nothing. `count` makes the
// server finish the scan before it responds, so that `worked` is its whole time.
export const findLateEvent: Statement<{ stream: string; mark: number }, LateRow> = statement(
  'look_before_mark',
  `
with late as materialized (
  select place
  from millrace.event_inbox
  where stream = $stream::text
    and place <= $mark::float8::bigint
  order by place
  limit 1
)
select late.place::float8 as place, ${ELAPSED_MS} as worked
from (select count(*) as found from late) walked
left join late on walked.found > 0`,
)

// The streams that have events in the inbox. One index probe for each stream, however many events
// it has.
export const waitingStreams: Statement<Record<string, never>, { stream: string }> = statement(
  'waiting_streams',
  `
with recursive s(stream) as (
  (select stream from millrace.event_inbox order by stream limit 1)
  union all
  select (
    select i.stream from millrace.event_inbox i where i.stream > s.stream order by i.stream limit 1
  )
  from s
  where s.stream is not null
)
select stream from s where stream is not null`,
)
