import type { JobEventName, JobEvents, EventJob } from '../../core/contracts/job-events.ts'
import { createBatcher } from '../../database/connections/batcher.ts'
import { HINTS_FIT } from '../../database/notifier/notification-queue.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { encodeEvent } from './event-text.ts'

/**
 * Sends events of jobs to other processes, if the client was opened with `events: true`. They are
 * notifications with many events each, sent after the commit. If the process dies in between, they are lost.
 */
export interface EventSender {
  /** Sends the last events and stops. Never rejects. */
  close(): Promise<void>
}

export interface EventSenderOptions {
  readonly clock: { now(): number }
  readonly events: JobEvents
  readonly lane: () => Lane
}

export const notifyEvents: Statement<{ messages: string }, { sent: number }> = statement(
  'notify_events',
  `
select count(pg_notify('{{channel}}', 'events ' || m.message))::int4 as sent
from json_array_elements_text($messages::text::json) m (message)
where ${HINTS_FIT}`,
  { withoutSettings: 'prepared' },
)

// PostgreSQL allows 8 000 bytes in a notification. The prefix `events` needs some of them.
const MAX_NOTIFICATION_BYTES = 7_900
// Events wait while a statement is running. If there are more than this, the database is too slow
// or cannot be reached.
const MAX_PENDING_EVENTS = 100_000

export function createEventSender(options: EventSenderOptions): EventSender {
  const { clock, events, lane } = options
  const batcher = createBatcher<string, null>({ flush: send, bytes: (text) => text.length })

  const unsubscribe = events.subscribe((event: JobEventName, job: EventJob) => {
    if (batcher.size >= MAX_PENDING_EVENTS) return
    // An event that cannot be sent is lost.
    batcher.add(encodeEvent(event, job, clock.now())).catch(() => undefined)
  })

  async function send(encoded: readonly string[]): Promise<readonly null[]> {
    await lane().run(notifyEvents, { messages: JSON.stringify(packEvents(encoded)) })
    return encoded.map(() => null)
  }

  return {
    async close() {
      unsubscribe()
      await batcher.idle()
    },
  }
}

/** JSON arrays, each with as many events as fit a notification. */
function packEvents(encoded: readonly string[]): readonly string[] {
  const messages: string[] = []
  let message = ''
  for (const text of encoded) {
    const longer = message === '' ? text : `${message},${text}`
    if (message !== '' && Buffer.byteLength(longer) > MAX_NOTIFICATION_BYTES) {
      messages.push(`[${message}]`)
      message = text
    } else message = longer
  }
  if (message !== '') messages.push(`[${message}]`)
  return messages
}
