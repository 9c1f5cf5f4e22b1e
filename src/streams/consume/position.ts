import { instantText } from '../../core/time/instant-text.ts'
import { checkInstant, isTime, epochMsOf } from '../../core/time/instant.ts'
import type { TimeInput } from '../../core/time/instant.ts'
import { temporalProblemOf } from '../../core/time/temporal.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { firstEventSince, streamEnds } from './position-statements.ts'
import type { StoredEvent } from '../inspect/read-statements.ts'
import { offsetBeyondEndError, checkOffset } from './save-offset.ts'
import type { Sequencer } from '../publish/sequence.ts'

/**
 * Where a new consumer begins. A consumer with a saved offset continues from that offset.
 *
 * - `'saved'`, `'start'`: at the first event that still exists.
 * - `'end'`: after the last event, so it gets only new ones.
 * - a number: at the event with this offset.
 * - a time: at the first event that was published then or later.
 */
export type From = 'saved' | 'start' | 'end' | number | TimeInput

/** Checks the option `from`. Throws `InvalidOptionError`. */
export function checkFrom(from: unknown): From {
  if (from === undefined || from === 'saved') return 'saved'
  if (from === 'start' || from === 'end') return from
  if (typeof from === 'number') return checkOffset('from', from, 1)
  if (isTime(from)) return new Date(checkInstant('from', from))
  const rule = temporalProblemOf(from) ?? "pass 'saved', 'start', 'end', an offset or a Date"
  throw new InvalidOptionError('from', from, rule)
}

export interface PositionOptions {
  readonly stream: string
  readonly runner: Runner
  readonly sequencer: Sequencer
}

const SCAN_BATCH_SIZE = 100_000

/** The offset after which to read. Null: begin at the first event that exists. */
export async function positionOf(from: From, options: PositionOptions): Promise<number | null> {
  if (from === 'saved' || from === 'start') return null
  // Assigns offsets to all events that were published before the call.
  await options.sequencer.scanForLate(true)
  await options.sequencer.catchUp()
  const [{ head } = { head: 0 }] = await options.runner.run(streamEnds, { stream: options.stream })
  if (from === 'end') return head
  if (isTime(from)) return (await firstSince(epochMsOf(from), options)) ?? head
  if (from > head + 1) throw offsetBeyondEndError('from', from, { stream: options.stream, head })
  return from - 1
}

/**
 * The offsets that are missing between the last event that was read and these events, because they
 * were trimmed.
 */
export function gapBefore(
  after: number,
  [first]: readonly Pick<StoredEvent, 'event_offset'>[],
): { readonly from: number; readonly to: number } | null {
  if (first === undefined || first.event_offset === after + 1) return null
  return { from: after + 1, to: first.event_offset - 1 }
}

async function firstSince(
  since: number,
  { stream, runner }: PositionOptions,
): Promise<number | null> {
  let after = 0
  for (;;) {
    const params = { stream, after, most: SCAN_BATCH_SIZE, since: instantText(since) }
    const [row] = await runner.run(firstEventSince, params)
    if (row?.looked_until === undefined || row.looked_until === null) return null
    if (row.event_offset !== null) return row.event_offset - 1
    after = row.looked_until
  }
}
