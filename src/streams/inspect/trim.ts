import { checkOptions } from '../../core/options.ts'
import { checkDuration } from '../../core/time/duration.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { checkInstant, isTime } from '../../core/time/instant.ts'
import type { TimeInput } from '../../core/time/instant.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import { trimEvents } from './admin-statements.ts'
import { streamEnds } from '../consume/position-statements.ts'
import { checkOffset } from '../consume/save-offset.ts'

/** Options for `mill.streams.trim`. */
export interface TrimOptions {
  /**
   * Where to trim. An offset deletes the events before it. A `Date`, or an age such as `'7d'`,
   * deletes the events before the first one that was published at or after that time.
   */
  before: number | TimeInput | Exclude<DurationInput, number>
}

/** The result of `mill.streams.trim`. */
export interface Trimmed {
  /** How many events were deleted. */
  readonly removed: number
}

const BATCH_SIZE = 10_000

/** Deletes the front of a stream, 10 000 events a statement. */
export async function trimStream(
  stream: string,
  options: TrimOptions,
  { runner, now }: { readonly runner: Runner; readonly now: number },
): Promise<Trimmed> {
  const limit = cutoffOf(options, now)
  if (limit.before !== null) await checkBefore(stream, limit.before, runner)
  let removed = 0
  let after = 0
  for (;;) {
    const [row] = await runner.run(trimEvents, { stream, after, ...limit, most: BATCH_SIZE })
    removed += row?.removed ?? 0
    if (row === undefined || row.looked_until === null) return { removed }
    after = row.looked_until
  }
}

interface Cutoff {
  readonly before: number | null
  readonly since: string | null
}

function cutoffOf(options: TrimOptions, now: number): Cutoff {
  const { before } = checkOptions('trim()', options, ['before'])
  if (typeof before === 'number') return { before: checkOffset('before', before, 1), since: null }
  const since = isTime(before)
    ? checkInstant('before', before)
    : now - checkDuration('before', before)
  return { before: null, since: instantText(since) }
}

async function checkBefore(stream: string, before: number, runner: Runner): Promise<void> {
  const [{ head } = { head: 0 }] = await runner.run(streamEnds, { stream })
  if (before <= head + 1) return
  throw new InvalidOptionError(
    'before',
    before,
    `stream ${JSON.stringify(stream)} ends at ${head}, so pass at most ${head + 1}. Is it the offset of another stream? An age is a string: '7d'.`,
  )
}
