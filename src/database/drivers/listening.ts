import type { ListenHandlers, Listening, Row } from '../database.ts'
import { quoted } from '../namespace.ts'
import { parseNotifyQueue, QUEUE_COLUMNS } from '../notifier/notification-queue.ts'
import { withTimeout } from './deadline.ts'
import { NO_STATEMENT_TIMEOUT } from './session-settings.ts'
import { disconnectedError, translateError } from './errors/translate-error.ts'
import { createMutex } from './mutex.ts'
import { CONNECT_TIMEOUT_MS, type OpenWire, type Wire } from './wire.ts'

/** Opens a connection that only listens, with any of the database libraries. */
export async function listenOn(
  open: OpenWire,
  channel: string,
  handlers: ListenHandlers,
): Promise<Listening> {
  let isLive = false
  function lose(error: unknown): void {
    if (!isLive) return
    isLive = false
    handlers.onLost(error)
  }

  const others = new Map<string, (payload: string) => void>()
  const runExclusive = createMutex()
  const wire = await open({
    applicationName: 'millrace listen',
    settings: NO_STATEMENT_TIMEOUT,
    prepare: false,
    onNotification: (from, payload) => {
      if (!isLive) return
      if (from === channel) handlers.onNotification(payload)
      else others.get(from)?.(payload)
    },
    onClose: lose,
  })
  const listen = { statement: 'listen', text: `listen ${quoted(channel)}` }
  await run(wire, listen, CONNECT_TIMEOUT_MS)
  isLive = true

  async function close(): Promise<void> {
    isLive = false
    await wire.end()
  }
  const send = async (command: Command, timeoutMs: number): Promise<void> => {
    await runExclusive(() => run(wire, command, timeoutMs))
  }
  return {
    ping: (timeoutMs) =>
      runExclusive(async () => {
        const [row] = await run(wire, PING, timeoutMs)
        return parseNotifyQueue(row)
      }),
    async add(other, onNotification) {
      others.set(other, onNotification)
      await send({ statement: 'listen', text: `listen ${quoted(other)}` }, CONNECT_TIMEOUT_MS)
    },
    async remove(other) {
      others.delete(other)
      await send({ statement: 'unlisten', text: `unlisten ${quoted(other)}` }, CONNECT_TIMEOUT_MS)
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

interface Command {
  readonly statement: string
  readonly text: string
}

const PING: Command = { statement: 'ping', text: `select ${QUEUE_COLUMNS}` }

// Sends a statement on the listening connection. Any failure closes it; the notifier opens another.
async function run(
  wire: Wire,
  { statement, text }: Command,
  timeoutMs: number,
): Promise<readonly Row[]> {
  const context = { statement, mayHaveApplied: false }
  const timeoutError = () =>
    disconnectedError(new Error(`no response after ${timeoutMs} ms`), context)
  try {
    return await withTimeout(
      timeoutMs,
      wire.query({ name: statement, text, values: [] }),
      timeoutError,
    )
  } catch (error) {
    wire.destroy()
    throw translateError(error, context)
  }
}
