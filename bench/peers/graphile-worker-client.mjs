// graphile-worker as a client of the production cases. It has neither queues in Millrace's sense nor
// caps per kind, so it ignores both, unless the cap applies to the whole worker. A group is a named queue,
// which runs one job at a time.
import { makeWorkerUtils, run } from 'graphile-worker'
import { BATCHING, logger, worker } from './graphile-worker.mjs'
import { inTransaction } from './in-transaction.mjs'

// The default of the pool of `pg`.
export const IDLE_TIMEOUT_MS = 10_000
const DAY_MS = 86_400_000

const KEY_MODES = {
  default: `job_key_mode => 'replace'`,
  keep: `job_key_mode => 'unsafe_dedupe'`,
  replace: `job_key_mode => 'preserve_run_at'`,
  debounce: `job_key_mode => 'replace', run_at => now() + interval '1 hour'`,
  live: `job_key_mode => 'unsafe_dedupe'`,
}

const jobOptions = (kind, data) => ({
  queueName: kind.isGrouped ? data.group : undefined,
  runAt: kind.isDelayed ? new Date(Date.now() + DAY_MS) : undefined,
})

/** @type {import('../production/session.mjs').Connect} */
export async function connect(url, { poolSize, openOptions }) {
  const shared = { connectionString: url, logger, ...openOptions }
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
        ...jobOptions(kind, data),
      }),
    enqueueIn(tx, { name, isKeyed, keyMode = 'default' }, data) {
      const keyArguments = isKeyed ? `, job_key => $3, ${KEY_MODES[keyMode]}` : ''
      return tx.query({
        name: `add_job_${name}`,
        text: `select id from graphile_worker.add_job($1, $2::json${keyArguments})`,
        values: [name, JSON.stringify(data), ...(isKeyed ? [data.key] : [])],
      })
    },
    enqueueMany: (kind, list) =>
      utils.addJobs(
        list.map((payload) => ({
          identifier: kind.name,
          payload,
          ...jobOptions(kind, payload),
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

export const PENDING_JOBS = 'select key, payload, run_at from graphile_worker._private_jobs'

export const WAITING_ROWS = {
  'graphile_worker._private_jobs': { key: `'seed-' || i`, run_at: `run_at + i * interval '1 ms'` },
}
