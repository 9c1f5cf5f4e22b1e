import { setTimeout as pause } from 'node:timers/promises'
import { now, range, until } from '../load.mjs'
import { PLAIN } from './kinds.mjs'

const KIND = { name: 'ordered', isGrouped: true }
const SERIAL_KIND = { ...KIND, queue: 'serial', limits: { perGroup: { concurrency: 1 } } }
const WARM_UP_MS = 1_000
const TIMEOUT_MS = 30_000

/**
 * One worker delivers a backlog of messages with one key, and must keep their order. With `backlog` it also runs jobs
 * in the same queue, and each of those enqueues another.
 */
export async function oneKey(session, options, measured) {
  const { messages, backlog, durationMs, openOptions } = options
  const list = range(messages, (number) => ({ number, group: 'one' }))
  await session.prepare([KIND], async (client) => {
    await orderedQueueOf(client, options).send(list)
    if (backlog !== undefined)
      await client.enqueueMany(
        PLAIN,
        range(backlog.jobs, () => ({})),
      )
    await session.observer.query('analyze')
  })
  const delivered = []
  let jobs = 0
  const client = await session.connect({ openOptions })
  async function onJob() {
    await pause(backlog.jobMs)
    if ((jobs += 1) % 100 === 0)
      await client.enqueueMany(
        PLAIN,
        range(100, () => ({})),
      )
  }
  await orderedQueueOf(client, options).deliver(({ number }) => void delivered.push(number), onJob)
  if (!(await until(() => delivered.length > 0, TIMEOUT_MS)))
    throw new Error('nothing was delivered')
  await until(() => delivered.length > messages * 0.25, WARM_UP_MS)
  return session.measure({ measured, count: () => delivered.length + jobs }, async () => {
    const [start, first, firstJob] = [now(), delivered.length, jobs]
    await until(() => delivered.length > messages * 0.85, durationMs)
    const perSecond = (count) => (count / (now() - start)) * 1_000
    if (delivered.some((number, index) => number !== index)) throw new Error('the order changed')
    const backlogRate = backlog === undefined ? null : perSecond(jobs - firstJob)
    return { rate: perSecond(delivered.length - first), backlogRate }
  })
}

/** An outbox or a serial group in Millrace, and a named queue in graphile-worker. */
function orderedQueueOf(client, { isGroup, backlog, concurrency = 10 }) {
  const { mill, library } = client
  if (mill === undefined || isGroup) {
    return {
      send: (list) => client.enqueueMany(SERIAL_KIND, list),
      deliver: (onMessage) => client.work({ kinds: [SERIAL_KIND], concurrency }, onMessage),
    }
  }
  const { defineOutbox, typed } = library
  const outbox = defineOutbox(KIND.name, {
    message: typed(),
    key: ({ group }) => group,
    onDead: 'continue',
  })
  return {
    async send(list) {
      for (const message of list) await mill.send(outbox, message)
    },
    deliver(onMessage, onJob) {
      const worker = mill.worker().deliver(outbox, onMessage)
      return (backlog === undefined ? worker : worker.handle(client.define(PLAIN), onJob)).start()
    },
  }
}
