import { checkInteger, checkOptions } from '../core/options.ts'
import { checkLeaseDuration } from '../core/time/duration.ts'
import type { DurationInput } from '../core/time/duration.ts'
import type { StreamDefinition } from '../core/contracts/event-producer.ts'
import { checkName } from '../core/names.ts'
import { InvalidOptionError } from '../errors.ts'
import { checkFrom } from './consume/position.ts'
import type { From } from './consume/position.ts'
import { sourceOf } from './stream.ts'

/** Options for `mill.subscribe`. */
export interface SubscribeOptions {
  /**
   * The name of the consumer. Its position in the stream is saved under this name, and only one
   * process at a time reads with it.
   */
  as: string
  /**
   * Where a new consumer begins. A consumer with a saved offset continues from that offset.
   * Default: at the first event.
   */
  from?: From | undefined
  /**
   * What to do if events were trimmed before they were read: throw `EventsTrimmedError` (the
   * default), or continue after them.
   */
  onTrimmed?: 'throw' | 'skip' | undefined
  /**
   * What to do with an event that does not match the schema: throw `InvalidEventError` (the
   * default), or skip it.
   */
  onInvalid?: 'throw' | 'skip' | undefined
  /**
   * How long another process waits to take over if this one dies. The lease is renewed
   * automatically. At most 24 days. Default: `'30s'`.
   */
  lease?: DurationInput | undefined
  /** Stops reading when it aborts, like `close`. */
  signal?: AbortSignal | undefined
}

/** Options for `mill.consume`. */
export interface ConsumeOptions extends SubscribeOptions {
  /** The maximum number of events per batch, up to 10 000. Default: 100. */
  limit?: number | undefined
}

/** The third argument of the function that `mill.consume` calls. Do not give its parameter a default value. */
export interface ConsumeContext {
  /**
   * Aborts when the batch is abandoned: it can no longer commit, and newer batches may run beside
   * this function. Reading an element of `events` then throws. Pass the signal to requests, and check it in a
   * loop over a copy. A consumer that stops finishes its batch, so that does not abort it.
   */
  readonly signal: AbortSignal
}

/** The validated options. */
export interface ReaderSetup {
  readonly stream: StreamDefinition
  readonly as: string
  readonly from: From
  readonly leaseMs: number
  readonly onTrimmed: 'throw' | 'skip'
  readonly onInvalid: 'throw' | 'skip'
  readonly signal: AbortSignal | undefined
}

const DEFAULT_LEASE_MS = 30_000
// Slightly less than the maximum delay of a Node timer.
const MAX_LEASE_MS = 24 * 86_400_000
const DEFAULT_LIMIT = 100
const MAX_LIMIT = 10_000
const OPTIONS = ['as', 'from', 'onTrimmed', 'onInvalid', 'lease', 'signal']

export function subscribeSetup(stream: StreamDefinition, options: SubscribeOptions): ReaderSetup {
  checkOptions('subscribe()', options, OPTIONS)
  return readerSetup(stream, options)
}

export function consumeSetup(
  stream: StreamDefinition,
  options: ConsumeOptions & { readonly transaction?: unknown },
): ReaderSetup & { readonly limit: number } {
  checkOptions('consume()', options, [...OPTIONS, 'limit', 'transaction'])
  return { ...readerSetup(stream, options), limit: limitOption(options.limit) }
}

function readerSetup(stream: StreamDefinition, options: SubscribeOptions): ReaderSetup {
  const { as, from, onTrimmed, onInvalid, lease, signal } = options
  sourceOf(stream)
  return {
    stream,
    as: checkName('consumer', as),
    from: checkFrom(from),
    leaseMs:
      lease === undefined
        ? DEFAULT_LEASE_MS
        : checkLeaseDuration('lease', lease, { max: MAX_LEASE_MS }),
    onTrimmed: throwOrSkip('onTrimmed', onTrimmed),
    onInvalid: throwOrSkip('onInvalid', onInvalid),
    signal,
  }
}

export function throwOrSkip(option: string, value: unknown = 'throw'): 'throw' | 'skip' {
  if (value === 'throw' || value === 'skip') return value
  throw new InvalidOptionError(option, value, "pass 'throw' or 'skip'")
}

function limitOption(limit: unknown = DEFAULT_LIMIT): number {
  const advice = `expected an integer from 1 to ${MAX_LIMIT}`
  return checkInteger('limit', limit, { min: 1, max: MAX_LIMIT, advice })
}
