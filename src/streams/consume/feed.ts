import type { Clock } from '../../core/time/clock.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { WakeHint } from '../../database/notifier/hint.ts'
import { forever, isOutage, withRetries } from '../../database/connections/with-retries.ts'
import type { StreamWakeups } from './stream-wakeups.ts'
import { readEvents } from '../inspect/read-statements.ts'
import type { StoredEvent } from '../inspect/read-statements.ts'
import type { Look, Sequencer } from '../publish/sequence.ts'

/**
 * Reads the events of a stream after an offset, and waits for new ones. Before it reads, it gives
 * offsets to new events (`sequence.ts`); it skips that while there are more events than fit one
 * answer.
 *
 * It sleeps when there were no events in the inbox and none to read. A notification or the poll
 * ends the sleep. If another session was giving offsets, it tries again after 5 to 50 ms.
 */
export interface Feed extends Disposable {
  /**
   * Up to `most` events after the offset `after`. Waits until there are some. Empty when the signal
   * aborts.
   */
  next(after: number, most: number): Promise<readonly StoredEvent[]>
}

export interface FeedOptions {
  readonly stream: string
  readonly clock: Clock
  readonly runner: () => Runner
  readonly sequencer: Sequencer
  readonly streamWakeups: StreamWakeups
  readonly signal: AbortSignal
  readonly onFailure: (error: unknown) => void
}

const FIRST_PAUSE = 5
const LONGEST_PAUSE = 50
// How long it may take, in milliseconds, until an event that was committed late is looked for.
const LOOK_WITHIN = 1_000

export function createFeed(options: FeedOptions): Feed {
  const { stream, clock, runner, sequencer, signal } = options
  const wakeup = options.streamWakeups.subscribe(onHint)
  signal.addEventListener('abort', wakeup.wake)
  const retryOptions = {
    clock,
    until: forever,
    isTransient: isOutage,
    signal,
    onFailure: options.onFailure,
  }
  /** Whether a notification has arrived since the last round began. */
  let isNotified = false
  let head = 0
  let readTo = 0
  let wasFull = true
  /** Since when a look for late events has been put off. */
  let putOffAt: number | null = null
  let lookedAt = clock.elapsed()
  let pause = FIRST_PAUSE

  function onHint(hint: WakeHint): boolean {
    if (hint.type === 'resync') isNotified = true
    else if (hint.type === 'stream' && hint.stream === stream) isNotified = true
    else if (hint.type === 'sequenced' && hint.stream === stream) head = Math.max(head, hint.head)
    else return false
    return true
  }

  async function read(after: number, most: number): Promise<readonly StoredEvent[]> {
    const events = await runner().run(readEvents, { stream, after, most })
    readTo = events.at(-1)?.event_offset ?? after
    wasFull = events.length === most
    return events
  }

  async function attempt(after: number, most: number): Promise<readonly StoredEvent[]> {
    const ahead = wasFull ? await read(after, most) : []
    return ahead.length > 0 ? ahead : round(after, most)
  }

  /** Gives offsets, then reads. Sleeps if neither had events. */
  async function round(after: number, most: number): Promise<readonly StoredEvent[]> {
    // What was announced before is included in the next read. `head` is reset too, because any role
    // may send notifications, and a false one must not keep this loop awake.
    isNotified = false
    head = 0
    const passed = await sequencer.pass()
    const events = await read(after, most)
    const isIdle = events.length === 0 && passed.moved === 0
    if (isIdle) await (passed.isSkipped ? pauseForOther() : sleepUntilNotified())
    else {
      pause = FIRST_PAUSE
      lookForLate()
    }
    return events
  }

  // While events arrive all the time, it never sleeps, so late events are also looked for here. The
  // next pass moves them.
  function lookForLate(): void {
    if (clock.elapsed() - lookedAt < LOOK_WITHIN) return
    lookedAt = clock.elapsed()
    sequencer.look(false).catch(() => undefined)
  }

  async function pauseForOther(): Promise<void> {
    const end = clock.elapsed() + pause
    await sleepTo(() => end)
    pause = Math.min(LONGEST_PAUSE, pause * 2)
  }

  // The look runs during the sleep, because it may take long and must not delay new events.
  async function sleepUntilNotified(): Promise<void> {
    pause = FIRST_PAUSE
    const began = clock.elapsed()
    lookedAt = began
    let end = began + wakeup.pollMs
    const seen = (look: Look): void => {
      putOffAt = look === 'put off' ? (putOffAt ?? began) : null
      if (putOffAt !== null) end = Math.min(end, putOffAt + LOOK_WITHIN)
      if (look === 'found') isNotified = true
      wakeup.wake()
    }
    // A look that failed counts as put off, and is repeated after the next round.
    const isOwed = putOffAt !== null && began - putOffAt >= LOOK_WITHIN
    sequencer.look(isOwed).then(seen, () => seen('put off'))
    await sleepTo(() => end)
  }

  // A notification may also be about offsets that this reader has given or read already.
  async function sleepTo(end: () => number): Promise<void> {
    while (!isNotified && head <= readTo && !signal.aborted && clock.elapsed() < end()) {
      await wakeup.sleep(Math.min(end() - clock.elapsed(), wakeup.pollMs))
    }
  }

  return {
    async next(after, most) {
      while (!signal.aborted) {
        const events = await withRetries(retryOptions, () => attempt(after, most))
        if (events.length > 0) return events
      }
      return []
    },
    [Symbol.dispose]() {
      signal.removeEventListener('abort', wakeup.wake)
      wakeup[Symbol.dispose]()
    },
  }
}
