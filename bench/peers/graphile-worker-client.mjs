// graphile-worker as a client of the production cases. It has neither queues in Millrace's sense nor
// caps per kind, so it ignores both, unless the cap applies to the whole worker. A group is a named queue,
// which runs one job at a time.
import { makeWorkerUtils, run } from 'graphile-worker'
import { BATCHING, logger, worker } from './graphile-worker.mjs'
import { inTransaction } from './in-transaction.mjs'

// The default of the pool of `pg`.
export const IDLE_TIMEOUT_MS = 10_000
const DAY_MS = 86_400_000

/** @type {import('../production/session.mjs').Connect} */
export async function connect(url, { poolSize }) {
  const shared = { connectionString: url, logger }
  // The pool connects at the first call, so a client that only works has no connections in it.
  const utils = await makeWorkerUtils({
    preset: { worker: { ...shared, maxPoolSize: poolSize ?? 20 } },
  })
  let runner
  return {
    install: () => utils.migrate(),
    enqueue: (kind, data) =>
      utils.addJob(kind.name, data, {
        jobKey: kind.isKeyed ? data.key : undefined,
        runAt: kind.isDelayed ? new Date(Date.now() + DAY_MS) : undefined,
      }),
    enqueueIn: (tx, kind, data) =>
      tx.query({
        name: 'add_job',
        text: 'select id from graphile_worker.add_job($1, $2::json)',
        values: [kind.name, JSON.stringify(data)],
      }),
    enqueueMany: (kind, list) =>
      utils.addJobs(
        list.map((payload) => ({
          identifier: kind.name,
          payload,
          queueName: kind.isGrouped ? payload.group : undefined,
        })),
      ),
    async work({ kinds, concurrency, hasBacklog, localQueueSize }, onJob) {
      const slots = (kinds.length === 1 ? kinds[0].cap : undefined) ?? concurrency
      const task = (data, { withPgClient }) =>
        onJob(data, (work) => withPgClient((client) => inTransaction(client, work)))
      const localQueue = {
        ...BATCHING.localQueue,
        size: localQueueSize ?? BATCHING.localQueue.size,
      }
      runner = await run({
        preset: {
          worker: {
            ...shared,
            ...worker(slots),
            ...(poolSize !== undefined && { maxPoolSize: poolSize }),
            ...(hasBacklog ? { ...BATCHING, localQueue } : {}),
          },
        },
        noHandleSignals: true,
        taskList: Object.fromEntries(kinds.map(({ name }) => [name, task])),
      })
    },
    async close() {
      await runner?.stop()
      await utils.release()
    },
  }
}

export const ADD_JOB = 'graphile_worker.add_job(new.kind, to_json(new), job_key => new.key)'

export const WAITING_ROWS = {
  'graphile_worker._private_jobs': { key: `'seed-' || i`, run_at: `run_at + i * interval '1 ms'` },
}
