import { now, range, until } from '../load.mjs'

const KIND = { name: 'ordered', isGrouped: true }
const WARM_UP_MS = 1_000
const TIMEOUT_MS = 30_000

/** One worker delivers a backlog of messages with one key, and must keep their order. */
export async function oneKey(session, { messages, durationMs, openOptions }, measured) {
  const list = range(messages, (number) => ({ number, group: 'one' }))
  await session.prepare([KIND], async (client) => {
    await orderedQueueOf(client).send(list)
    await session.observer.query('analyze')
  })
  const delivered = []
  const client = await session.connect({ openOptions })
  await orderedQueueOf(client).deliver(({ number }) => void delivered.push(number))
  if (!(await until(() => delivered.length > 0, TIMEOUT_MS)))
    throw new Error('nothing was delivered')
  await until(() => delivered.length > messages * 0.25, WARM_UP_MS)
  return session.measure({ measured, count: () => delivered.length }, async () => {
    const [start, first] = [now(), delivered.length]
    await until(() => delivered.length > messages * 0.85, durationMs)
    const rate = ((delivered.length - first) / (now() - start)) * 1_000
    if (delivered.some((number, index) => number !== index)) throw new Error('the order changed')
    return { rate }
  })
}

/** An outbox in Millrace, and a named queue in graphile-worker. */
function orderedQueueOf(client) {
  const { mill, library } = client
  if (mill === undefined) {
    return {
      send: (list) => client.enqueueMany(KIND, list),
      deliver: (onMessage) => client.work({ kinds: [KIND], concurrency: 10 }, onMessage),
    }
  }
  const { defineOutbox, typed } = library
  const outbox = defineOutbox(KIND.name, { message: typed(), key: ({ group }) => group })
  return {
    async send(list) {
      for (const message of list) await mill.send(outbox, message)
    },
    deliver: (onMessage) => mill.worker().deliver(outbox, onMessage).start(),
  }
}
