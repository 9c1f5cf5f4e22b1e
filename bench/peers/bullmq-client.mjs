// BullMQ on Redis as a client of the cases of limits. Its free edition has no groups.
import { Queue, Worker } from 'bullmq'
import { Redis } from 'ioredis'

/** @type {import('../production/session.mjs').Connect} */
export async function connect(_url, { redisUrl }) {
  const connection = new Redis(redisUrl, { maxRetriesPerRequest: null })
  const queues = new Map()
  const workers = []
  function queueOf({ name }) {
    if (!queues.has(name)) queues.set(name, new Queue(name, { connection }))
    return queues.get(name)
  }
  return {
    install: (kinds) =>
      Promise.all(kinds.map((kind) => queueOf(kind).setGlobalConcurrency(kind.limits.concurrency))),
    enqueue: (kind, data) => queueOf(kind).add(kind.name, data),
    enqueueMany: (kind, list) =>
      queueOf(kind).addBulk(list.map((data) => ({ name: kind.name, data }))),
    async work({ kinds, concurrency }, onJob) {
      for (const { name } of kinds) {
        workers.push(new Worker(name, ({ data }) => onJob(data), { connection, concurrency }))
      }
      await Promise.all(workers.map((worker) => worker.waitUntilReady()))
    },
    async close() {
      await Promise.all([...workers, ...queues.values()].map((each) => each.close()))
      connection.disconnect()
    },
  }
}
