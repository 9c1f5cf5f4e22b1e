import { anySignal } from '../../core/async/signals.ts'
import { checkOptions } from '../../core/options.ts'
import type { Clock } from '../../core/time/clock.ts'
import { pauseBriefly } from '../../core/async/closed.ts'
import { createSleeper } from '../../core/async/wait.ts'
import type { Notifier } from '../../database/notifier/notifier.ts'
import { decodeEvents } from './event-text.ts'
import type { SentEvent } from './event-text.ts'

/**
 * An item from `mill.jobs.events`: a job event, or `resync`. Events come from processes that opened
 * their client with `events: true`. `resync` means that earlier events may be missing, because
 * listening has just started or was interrupted, or the reader fell 10 000 events behind.
 *
 * @example
 * ```ts
 * for await (const item of mill.jobs.events({ signal })) {
 *   if (item.event === 'resync') await cache.reload()
 *   else console.log(item.event, item.kind, item.id)
 * }
 * ```
 */
export type JobNews = SentEvent | { readonly event: 'resync' }

/** Options for `mill.jobs.events`. */
export interface EventsOptions {
  /** Ends the iteration without an error when it aborts. */
  signal?: AbortSignal | undefined
}

export interface EventsContext {
  readonly clock: Clock
  readonly notifier: () => Pick<Notifier, 'subscribe' | 'isListening'>
  /** Aborts when the client closes. */
  readonly closing: AbortSignal
}

const MAX_UNREAD = 10_000
const MAX_SLEEP_MS = 60_000
const RESYNC: JobNews = { event: 'resync' }

/** Listens from the first step of the iteration to its end. */
export async function* createEventStream(
  options: EventsOptions,
  { clock, notifier, closing }: EventsContext,
): AsyncGenerator<JobNews, void> {
  checkOptions('events()', options, ['signal'])
  using signal = anySignal([closing, options.signal])
  if (signal.aborted) await pauseBriefly()
  const sleeper = createSleeper(clock)
  const source = notifier()
  // Notifications can arrive before `resync`. They are dropped: `resync` must be the first.
  let hasStarted = source.isListening
  let unread: JobNews[] = hasStarted ? [RESYNC] : []
  const unsubscribe = source.subscribe((hint) => {
    if (hint.type === 'resync') {
      hasStarted = true
      unread.push(RESYNC)
    }
    if (hint.type === 'events' && hasStarted) unread.push(...decodeEvents(hint.text))
    if (unread.length > MAX_UNREAD) unread = [RESYNC]
    sleeper.wake()
  })
  signal.addEventListener('abort', sleeper.wake, { once: true })
  try {
    while (!signal.aborted) {
      const read = unread
      unread = []
      yield* read
      if (unread.length === 0 && !signal.aborted) await sleeper.sleep(MAX_SLEEP_MS)
    }
  } finally {
    unsubscribe()
    signal.removeEventListener('abort', sleeper.wake)
  }
}
