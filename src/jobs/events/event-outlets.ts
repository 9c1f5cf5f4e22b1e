import { wait } from '../../core/async/wait.ts'
import { createEventSender } from './event-sender.ts'
import type { EventSenderOptions } from './event-sender.ts'
import { createRollups } from './rollups.ts'
import type { RollupsOptions } from './rollups.ts'

/**
 * Counts what happens to the jobs of this client, and sends it to other processes if the client was
 * opened with `events: true`. Statistics only: no code may depend on them, because they may get lost.
 */
export interface EventOutlets {
  close(): Promise<void>
}

// If the database cannot be reached, the client closes without the last counts and events.
const CLOSE_TIMEOUT_MS = 1_000

export interface EventOutletsOptions extends RollupsOptions, EventSenderOptions {
  readonly clock: RollupsOptions['clock']
  readonly shareEvents: boolean
}

export function createEventOutlets(options: EventOutletsOptions): EventOutlets {
  const counts = createRollups(options)
  const sender = options.shareEvents ? createEventSender(options) : undefined
  return {
    async close() {
      const timeout = new AbortController()
      const sent = Promise.all([sender?.close(), counts.close()])
      await Promise.race([sent, wait(options.clock, CLOSE_TIMEOUT_MS, timeout.signal)])
      timeout.abort()
    },
  }
}
