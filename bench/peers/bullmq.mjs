// BullMQ as two contenders: on PostgreSQL, and on a Redis that keeps nothing on disk. That one loses
// acknowledged jobs in a crash, unlike all others in this comparison.
import { createPostgresBackend, Queue, runMigrations, Worker } from 'bullmq'
import { Redis } from 'ioredis'
import { Pool } from 'pg'
import { inBatches } from './in-batches.mjs'

const QUEUE = 'noop'
const BATCH = 1_000

const MODES = {
  best: { worker: { concurrency: 100 } },
  lean: { worker: { concurrency: 100 }, job: { removeOnComplete: true } },
  defaults: { worker: {} },
  prompt: { worker: { concurrency: 100 } },
}

export async function open({ url, mode, shape }) {
  const { worker: workerOptions, job = {} } = MODES[mode]
  const { connect, backend } = url.startsWith('redis:') ? onRedis(url) : await onPostgres(url)
  const own = connect()
  const queue = new Queue(QUEUE, { connection: own.connection, defaultJobOptions: job }, backend)
  await queue.waitUntilReady()
  const jobOf = (data) => ({
    name: QUEUE,
    data,
    opts: shape.keyOf && { deduplication: { id: shape.keyOf(data) } },
  })
  return {
    enqueue: (data) => queue.add(QUEUE, data),
    enqueueMany: (list) => inBatches(list, BATCH, (some) => queue.addBulk(some.map(jobOf))),
    async work(onJob) {
      const { connection, end } = connect()
      const options = { connection, ...workerOptions }
      async function handle(job) {
        const data = shape.parse(job.data)
        onJob(data)
        return shape.resultOf(data)
      }
      const worker = new Worker(QUEUE, handle, options, backend)
      await worker.waitUntilReady()
      return async () => {
        await worker.close()
        end()
      }
    },
    async close() {
      await queue.close()
      own.end()
    },
  }
}

function onRedis(url) {
  const connect = () => {
    const connection = new Redis(url, { maxRetriesPerRequest: null })
    return { connection, end: () => connection.disconnect() }
  }
  return { connect, backend: undefined }
}

// Its guide advises as many connections as are used at once. More than 20 were not faster on two cores.
const CONNECTIONS = 20

async function onPostgres(url) {
  const pool = new Pool({ connectionString: url })
  const client = await pool.connect()
  await runMigrations(client)
  client.release()
  await pool.end()
  const connection = { connectionString: url, max: CONNECTIONS }
  return { connect: () => ({ connection, end: () => {} }), backend: createPostgresBackend }
}
