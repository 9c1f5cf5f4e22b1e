import type { ListenHandlers, Listening } from '../../database.ts'
import { quoted } from '../../namespace.ts'
import { EMPTY_QUEUE } from '../../notifier/notification-queue.ts'
import type { PgliteConnection } from './pglite-connection.ts'

/**
 * Listens on PGlite's only connection. That is lost only when the database is closed. PGlite does
 * not report this, so `ping` checks it.
 */
export async function listenOnPglite(
  { database, runExclusive, transaction }: PgliteConnection,
  channel: string,
  handlers: ListenHandlers,
): Promise<Listening> {
  let isLive = true
  const deliver = (payload: string) => {
    if (isLive) handlers.onNotification(payload)
  }
  const callbacks = new Map<string, (payload: string) => void>()

  async function listen(name: string, callback: (payload: string) => void): Promise<void> {
    callbacks.set(name, callback)
    await runExclusive(() => database.listen(quoted(name), callback, transaction()))
  }

  async function unlisten(name: string): Promise<void> {
    const callback = callbacks.get(name)
    callbacks.delete(name)
    if (callback === undefined || database.closed) return
    await runExclusive(() => database.unlisten(quoted(name), callback, transaction()))
  }

  await listen(channel, deliver)

  async function close(): Promise<void> {
    if (!isLive) return
    isLive = false
    // This may fail while a transaction holds the connection. It does not matter, since nothing is
    // delivered any more.
    await Promise.all([...callbacks.keys()].map((name) => unlisten(name).catch(() => {})))
  }
  return {
    add: (name, onNotification) =>
      listen(name, (payload) => {
        if (isLive && callbacks.has(name)) onNotification(payload)
      }),
    remove: unlisten,
    async ping() {
      // The only session reads its own notifications at once, so the queue is always empty.
      if (!database.closed) return EMPTY_QUEUE
      const error = new Error('the embedded database was closed')
      if (isLive) handlers.onLost(error)
      isLive = false
      throw error
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}
