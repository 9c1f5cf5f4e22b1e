import { MAX_NOTIFY_PAYLOAD_BYTES } from '../core/payload-limits.ts'
import { byteLength } from '../core/text.ts'
import type { Runner } from '../database/connections/executor.ts'
import { fullQueueError } from '../database/notifier/notification-queue.ts'
import type { Namespace } from '../database/namespace.ts'
import { InvalidOptionError, PayloadTooLargeError } from '../errors.ts'
import { channelName } from './channel-name.ts'
import { notifyChannel } from './channel-statements.ts'

/** Sends a message on a channel. Everything is checked before anything is sent. */
export type Notify = (channel: string, payload?: string) => Promise<void>

/** `send` runs the statement, on the client's own connection or in the caller's transaction. */
export function createNotify(
  namespace: Namespace,
  send: (work: (runner: Runner) => Promise<unknown>) => Promise<unknown>,
): Notify {
  return async (channel, payload = '') => {
    const params = { channel: channelName(namespace, channel), payload: checkPayload(payload) }
    await send(async (runner) => {
      const [row] = await runner.run(notifyChannel, params)
      if (row?.sent === 0) throw fullQueueError(notifyChannel.name)
    })
  }
}

function checkPayload(payload: unknown): string {
  if (typeof payload !== 'string') {
    throw new InvalidOptionError('payload', payload, 'expected a string. Pass JSON.stringify(…).')
  }
  if (payload.includes('\0') || !payload.isWellFormed()) {
    throw new InvalidOptionError(
      'payload',
      // Not the text itself: errors are logged, and messages should not be.
      `(a string of ${payload.length} characters)`,
      'it contains U+0000 or half of a surrogate pair, which PostgreSQL rejects. Pass JSON.stringify(…), which escapes both.',
    )
  }
  const bytes = byteLength(payload)
  if (bytes > MAX_NOTIFY_PAYLOAD_BYTES)
    throw new PayloadTooLargeError('the payload of a notification', bytes, MAX_NOTIFY_PAYLOAD_BYTES)
  return payload
}
