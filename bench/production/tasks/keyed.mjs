import { randomUUID } from 'node:crypto'
import { now, range } from '../load.mjs'
import { seedWaiting, WAITING } from './kinds.mjs'

/** Keyed enqueues without a worker, until `maxCalls` or `durationMs`. Without `keys` each key is new. */
export async function keyed(session, options, measured) {
  const { callers, keys, waiting = 0, maxCalls = Infinity, durationMs } = options
  await session.prepare([WAITING], (client) => seedWaiting(session, client, waiting))
  const client = await session.connect({ isProducer: true })
  // The large database has the keys of earlier rounds.
  const prefix = randomUUID().slice(0, 8)
  let called = 0

  async function callFor(share) {
    const [start, first] = [now(), called]
    async function caller() {
      while (called - first < maxCalls * share && now() - start < durationMs * share) {
        called += 1
        await client.enqueue(WAITING, { key: `${prefix}-${called % (keys ?? Infinity)}`, called })
      }
    }
    await Promise.all(range(callers, caller))
    return { rate: ((called - first) / (now() - start)) * 1_000 }
  }

  await callFor(1 / 3)
  return session.measure({ measured, count: () => called }, () => callFor(1))
}
