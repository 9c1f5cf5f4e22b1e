import { queueOf } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { instantText } from '../../../core/time/instant-text.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { holdQueue } from '../../../queues/limit-statements.ts'
import type { QueueSettings } from '../../../queues/queue-settings.ts'
import type { Hold } from '../../settle/control-errors.ts'

/** Stores the holds of runs that threw `RateLimited`. */
export interface Holds {
  /** Never rejects. The job waits for its time also if the hold cannot be stored. */
  add(hold: Hold): Promise<void>
  /** Whether its hold is being stored. Claims do not see it yet, so the worker itself starts no such job. */
  isPending(queue: StoredQueue): boolean
}

export interface HoldsOptions {
  readonly lane: Runner
  readonly settings: Pick<QueueSettings, 'limited' | 'readChange'>
  readonly onStored?: () => void
  readonly onFailure: (error: unknown) => void
}

// The jobs of a batch throw together. They share one statement.
const SAME_HOLD_MS = 50

interface PendingHold {
  readonly until: number
  readonly stored: Promise<void>
}

export function createHolds({ lane, settings, onStored, onFailure }: HoldsOptions): Holds {
  const pending = new Map<StoredQueue, PendingHold>()

  async function store({ queue, until }: Hold): Promise<void> {
    await lane.run(holdQueue, { queue, until: instantText(until) })
    if (!settings.limited.has(queueOf(queue))) await settings.readChange(lane)
  }

  return {
    async add(hold) {
      const { queue, until } = hold
      const earlier = pending.get(queue)
      if (earlier !== undefined && until <= earlier.until + SAME_HOLD_MS) return earlier.stored
      const own = { until, stored: store(hold).catch(onFailure) }
      pending.set(queue, own)
      await own.stored
      if (pending.get(queue) === own) pending.delete(queue)
      onStored?.()
    },
    isPending: (queue) => pending.size > 0 && (pending.has(queue) || pending.has(queueOf(queue))),
  }
}
