import { anySignal } from '../../core/async/signals.ts'
import { rejectClosed } from '../../core/async/closed.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { isOutage, withRetries } from '../../database/connections/with-retries.ts'
import type { StreamWakeups } from '../consume/stream-wakeups.ts'
import { eventOffsetOf } from '../consume/position-statements.ts'
import type { Sequencers } from '../publish/sequence.ts'

export interface WaitOffsetParts {
  readonly executor: Executor
  readonly sequencers: Sequencers
  readonly streamWakeups: StreamWakeups
  readonly closed: AbortSignal
}

// How often to poll, in case a notification was lost.
const POLL_INTERVAL_MS = 1_000

/** Returns the offset of an event, once its transaction is committed. */
export async function waitForOffset(
  event: { readonly stream: string; readonly id: string },
  signal: AbortSignal | undefined,
  { executor, sequencers, streamWakeups, closed }: WaitOffsetParts,
): Promise<number> {
  const { clock } = executor
  const sequencer = sequencers.of(event.stream)
  using wakeup = streamWakeups.subscribe((hint) => {
    return hint.type === 'resync' || ('stream' in hint && hint.stream === event.stream)
  })
  using combinedSignal = anySignal([signal, closed])
  combinedSignal.addEventListener('abort', wakeup.wake)
  for (;;) {
    signal?.throwIfAborted()
    if (closed.aborted) return await rejectClosed()
    const offset = await findOffset()
    if (offset !== undefined) return offset
    await wakeup.sleep(POLL_INTERVAL_MS)
  }

  async function findOffset(): Promise<number | undefined> {
    return withRetries({ clock, isTransient: isOutage }, async () => {
      await sequencer.scanForLate(true)
      await sequencer.catchUp()
      const [row] = await executor.lane('read').run(eventOffsetOf, event)
      return row?.event_offset
    })
  }
}
