// Millrace as a client of the production cases, from any built checkout.
import { Pool } from 'pg'
import { inPoolTransaction } from '../peers/in-transaction.mjs'

export const IDLE_TIMEOUT_MS = 20_000

const key = (data) => data.key
const KEY_MODES = {
  default: { dedup: key },
  keep: { dedup: key, merge: 'keep' },
  replace: { dedup: key },
  debounce: { dedup: { key, debounce: '1h' } },
  live: { dedup: { key, scope: 'live' } },
  record: { dedup: { key, scope: 'record' }, keep: { completed: '7d' } },
  throttle: { dedup: { key, throttle: '1h' } },
}

/** @type {import('./session.mjs').Connect} */
export async function connect(url, clientOptions) {
  const { build, connections, isInstalled = false, listenUrl, openOptions } = clientOptions
  const library = await import(build)
  const { defineJob, open, typed } = library
  const mill = await open(url, {
    migrate: isInstalled ? 'check' : 'auto',
    logger: false,
    ...(connections === undefined ? {} : { connections }),
    ...(listenUrl === undefined ? {} : { listenUrl }),
    ...openOptions,
  })
  let pool
  const definitions = new Map()
  function define({
    name,
    queue = 'default',
    isKeyed = false,
    keyMode,
    isGrouped = false,
    limits,
  }) {
    if (!definitions.has(name)) {
      const dedup = isKeyed ? KEY_MODES[keyMode ?? 'default'] : {}
      const group = isGrouped ? { group: (data) => data.group } : {}
      const options = { queue, ...dedup, ...group, ...(limits !== undefined && { limits }) }
      definitions.set(name, defineJob(name, { input: typed(), ...options }))
    }
    return definitions.get(name)
  }
  return {
    mill,
    library,
    define,
    install: async () => {},
    async publish(kind) {
      const worker = mill.worker({ queues: ['unused'] }).handle(define(kind), () => {})
      await worker.start()
      await worker.stop()
    },
    enqueue(kind, data) {
      const delay = kind.isDelayed ? '1d' : kind.delayMs
      return mill.enqueue(define(kind), data, delay === undefined ? undefined : { delay })
    },
    enqueueIn: (tx, kind, data) => mill.in(tx).enqueue(define(kind), data),
    enqueueMany: (kind, list) =>
      mill.enqueueMany(define(kind), list, kind.isDelayed ? { delay: '1d' } : undefined),
    schedule: (kind, data) =>
      mill.schedule(data.key, { every: '1d', kind: define(kind), input: data }),
    async work({ kinds, concurrency, hasPool = false, isTransactional = true }, onJob) {
      if (hasPool) pool = new Pool({ connectionString: url, max: concurrency })
      function transaction(run, work) {
        if (!hasPool) return run.transaction(work)
        return isTransactional ? run.transaction(pool, work) : inPoolTransaction(pool, work)
      }
      const handler = (data, run) => onJob(data, (work) => transaction(run, work), run)
      let worker = mill.worker({ concurrency })
      for (const kind of kinds) {
        worker =
          kind.batchSize === undefined
            ? worker.handle(define(kind), handler, { concurrency: kind.cap })
            : worker.handleMany(define(kind), (jobs) => onJob(jobs.map(({ input }) => input)), {
                size: kind.batchSize,
              })
      }
      await worker.start()
    },
    async close() {
      await mill.close()
      await pool?.end()
    },
  }
}

export const ADD_JOB = 'millrace.add_job(new.kind, to_json(new), dedup_key => new.key)'

export const PENDING_JOBS = `
  select jobs.dedup_key, jobs.payload, ready.due_at
  from millrace.jobs join millrace.ready on ready.job_id = jobs.id`

const ID = `'00' || lpad(i::text, 24, '0')`

export const WAITING_ROWS = {
  'millrace.jobs': { id: ID, dedup_key: `'seed-' || i` },
  'millrace.ready': {
    job_id: ID,
    dedup_key: `'seed-' || i`,
    due_at: `due_at + i * interval '1 ms'`,
  },
}

/** Records whose retention is over. */
export const EXPIRED_ROWS = {
  'millrace.jobs': { id: ID },
  'millrace.finished': { job_id: ID, prune_at: `now() - interval '1 day' + i * interval '1 ms'` },
}
