// pg-boss as a client of the production cases. Each kind is a queue with its own worker. By default,
// a keyed kind has the policy `short`, which drops a duplicate instead of replacing the waiting job.
import { Pool } from 'pg'
import { PgBoss } from 'pg-boss'
import { inPoolTransaction } from './in-transaction.mjs'
import { batches } from './pg-boss.mjs'

// The default of the pool of `pg`.
export const IDLE_TIMEOUT_MS = 10_000
const DAY_SECONDS = 86_400
const BATCH = 20

const KEY_MODES = {
  default: { policy: 'short' },
  keep: { policy: 'short' },
  replace: { policy: 'short', method: 'upsert' },
  // `sendDebounced` would add a job in the next time slot, and drop later inputs.
  debounce: { policy: 'short', method: 'upsert', options: { startAfter: 3_600 } },
  live: { policy: 'exclusive' },
  throttle: { policy: 'standard', options: { singletonSeconds: 3_600 } },
}

const modeOf = ({ isKeyed, keyMode = 'default' }) =>
  isKeyed ? KEY_MODES[keyMode] : { policy: 'standard' }

const jobOptions = (kind, data) => ({
  ...(kind.isGrouped && { group: { id: data.group } }),
  ...(kind.isDelayed && { startAfter: DAY_SECONDS }),
})

/** @type {import('../production/session.mjs').Connect} */
export async function connect(url, clientOptions) {
  const { isPolling = false, isProducer = false, isInstalled = false, openOptions } = clientOptions
  const boss = new PgBoss({
    connectionString: url,
    max: clientOptions.poolSize ?? 20,
    useListenNotify: !isPolling && !isProducer,
    supervise: !isProducer,
    schedule: false,
    migrate: !isInstalled,
    ...openOptions,
  })
  boss.on('error', () => {})
  boss.on('warning', () => {})
  await boss.start()
  let pool
  const plainTransaction = (work) => inPoolTransaction(pool, work)

  // Its own transactions span a whole batch, so they are comparable only with batches of one.
  async function startTransactionalSlot(name, onJob) {
    const id = await boss.work(name, { transactional: true }, ([{ data }], db) => {
      // Otherwise it would pause after each job: `burstWhenBatchFull` ignores batches of one.
      boss.notifyWorker(id)
      return onJob(data, (work) => work({ query: (text, values) => db.executeSql(text, values) }))
    })
  }

  /** Its options and its handler. */
  function workerOf({ slots, hasBacklog, batchSize, limits, fetchers = 1, workOptions }, onJob) {
    const together = (jobs) => Promise.all(jobs.map(({ data }) => onJob(data, plainTransaction)))
    if (batchSize !== undefined) {
      return [batches(batchSize, slots), (jobs) => onJob(jobs.map(({ data }) => data))]
    }
    // It pauses for half a second after a fetch that is not full, so the batches must fit into the limits.
    if (limits !== undefined) {
      const groupConcurrency = limits.perGroup.concurrency
      return [{ ...batches(slots / fetchers, fetchers), groupConcurrency }, together]
    }
    // Each slot fetches a batch and runs it in order, which is the closest it has to a prefetch.
    if (hasBacklog) {
      const inOrder = async (jobs) => {
        for (const { data } of jobs) await onJob(data, plainTransaction)
      }
      return [batches(BATCH, slots), inOrder]
    }
    return [{ ...batches(slots, 1), ...workOptions }, together]
  }

  return {
    async install(kinds) {
      for (const kind of kinds) {
        await boss.createQueue(kind.name, { policy: modeOf(kind).policy, notify: !isPolling })
      }
    },
    enqueue: (kind, data) =>
      boss.send(kind.name, data, {
        ...(kind.isKeyed ? { singletonKey: data.key } : {}),
        ...jobOptions(kind, data),
      }),
    enqueueIn(tx, kind, data) {
      const { method = 'send', options } = modeOf(kind)
      return boss[method](kind.name, data, {
        db: { executeSql: (text, values) => tx.query(text, values) },
        ...(kind.isKeyed ? { singletonKey: data.key } : {}),
        ...options,
      })
    },
    enqueueMany: (kind, list) =>
      boss.insert(
        kind.name,
        list.map((data) => ({ data, ...jobOptions(kind, data) })),
      ),
    async work({ kinds, concurrency, ...options }, onJob) {
      pool = new Pool({ connectionString: url, max: concurrency })
      for (const { name, cap = concurrency, batchSize, limits } of kinds) {
        if (options.isTransactional) {
          await Promise.all(Array.from({ length: cap }, () => startTransactionalSlot(name, onJob)))
        } else {
          await boss.work(name, ...workerOf({ ...options, slots: cap, batchSize, limits }, onJob))
        }
      }
    },
    async close() {
      await boss.stop({ graceful: true, timeout: 5_000 })
      await pool?.end()
    },
  }
}

export const PENDING_JOBS = `select singleton_key, data, start_after from pgboss.job where state = 'created'`

export const WAITING_ROWS = {
  'pgboss.job': {
    id: `lpad(to_hex(i), 32, '0')::uuid`,
    singleton_key: `'seed-' || i`,
    start_after: `start_after + i * interval '1 ms'`,
  },
}
