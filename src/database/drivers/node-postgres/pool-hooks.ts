import { callMethod, hasMethod, property } from '../property.ts'

/** A pool can get listeners at any time, so ask for each connection. */
export function hasConnectHooks(pool: unknown): boolean {
  return (
    ['onConnect', 'verify'].some((name) => hasMethod(property(pool, 'options'), name)) ||
    Number(callMethod(pool, 'listenerCount', 'connect')) > 0
  )
}

/** Sets up a client as the pool does a new one of its own, and in the same order. */
export async function runConnectHooks(pool: unknown, client: object): Promise<void> {
  const options = property(pool, 'options')
  await callMethod(options, 'onConnect', client)
  // Unlike `emit`, this waits for async listeners. A late `set role` would otherwise miss the first transaction.
  const listeners = [callMethod(pool, 'rawListeners', 'connect')].flat()
  await Promise.all(listeners.map(async (each) => callMethod(each, 'call', pool, client)))
  if (!hasMethod(options, 'verify')) return
  await new Promise<void>((resolve, reject) => {
    callMethod(options, 'verify', client, (error: unknown) => (error ? reject(error) : resolve()))
  })
}
