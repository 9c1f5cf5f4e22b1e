import { setTimeout as pause } from 'node:timers/promises'
import { open } from 'millrace'
import { Client } from 'pg'
import { until } from '../../support/until.ts'
import type { LoadReport, Percentiles } from './messages.ts'
import { loadProducer, loadWorker } from './processes.ts'
import type { LoadProcess } from './processes.ts'

/** One producer process and one worker process on a database of their own, and what they do. */
export interface Load extends AsyncDisposable {
  /** Jobs enqueued and not done. */
  waiting(): number
  /** Enqueues this many jobs per second from now on. */
  offer(perSecond: number): void
  /** Measures the highest sustainable rate, in jobs per second. */
  maxRate(ms: number): Promise<number>
  /** Samples the next `ms` milliseconds. */
  next(ms: number): Promise<LoadSample>
  /** Stops the producer, lets the worker do what is left, and ends it. */
  end(): Promise<void>
}

/** The measurements of one interval. */
export interface LoadSample extends Pick<LoadReport, 'claims' | 'starts'> {
  /** Jobs completed per second. */
  readonly perSecond: number
  /** At its end. */
  readonly waiting: number
  /** Rows that are deleted and not yet removed, as far as the server has counted. */
  readonly deadReady: number
  readonly deadLeases: number
}

const FORWARD_INTERVAL_MS = 20
const DRAIN_TIMEOUT_MS = 120_000

/** On an empty database. The worker is started. */
export async function startLoad(
  url: string,
  { concurrency }: { readonly concurrency: number },
): Promise<Load> {
  await (await open(url, { migrate: 'auto', logger: false })).close()
  const sql = new Client({ connectionString: url })
  await sql.connect()
  const worker = await loadWorker({ url, concurrency })
  const producer = await loadProducer({ url })
  worker.send({ what: 'go' })
  // Counts arrive separately, so a job may be reported as done before it is reported as enqueued.
  const waiting = (): number => Math.max(0, producer.count - worker.count)
  return {
    waiting,
    offer: (perSecond) => producer.send({ what: 'rate', perSecond }),
    maxRate: (ms) => measureMaxRate(worker, producer, ms),
    async next(ms) {
      await worker.report()
      const perSecond = await speedOf(worker, ms)
      const { claims, starts } = await worker.report()
      return { perSecond, claims, starts, waiting: waiting(), ...(await deadRows(sql)) }
    },
    async end() {
      await producer.stop()
      await until(() => worker.count >= producer.count, { ms: DRAIN_TIMEOUT_MS })
      await worker.stop()
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([worker[Symbol.asyncDispose](), producer[Symbol.asyncDispose](), sql.end()])
    },
  }
}

export function formatSample(name: string, sample: LoadSample): string {
  const { perSecond, claims, starts, waiting, deadReady, deadLeases } = sample
  return [
    `${name}: ${Math.round(perSecond)} jobs/s`,
    `claim ${formatPercentiles(claims)}`,
    `start ${formatPercentiles(starts)}`,
    `${waiting} waiting`,
    `dead ${deadReady} ready, ${deadLeases} leases`,
  ].join(' · ')
}

function formatPercentiles({ count, p50, p99 }: Percentiles): string {
  if (count === 0) return 'none'
  return `${p50.toFixed(1)} / ${p99.toFixed(1)} ms`
}

async function measureMaxRate(
  worker: LoadProcess,
  producer: LoadProcess,
  ms: number,
): Promise<number> {
  producer.send({ what: 'rate', perSecond: null })
  const forwardTimer = setInterval(
    () => producer.send({ what: 'done', count: worker.count }),
    FORWARD_INTERVAL_MS,
  )
  try {
    await pause(ms / 3)
    return await speedOf(worker, ms)
  } finally {
    clearInterval(forwardTimer)
  }
}

async function speedOf(worker: LoadProcess, ms: number): Promise<number> {
  const [count, at] = [worker.count, performance.now()]
  await pause(ms)
  return ((worker.count - count) / (performance.now() - at)) * 1_000
}

async function deadRows(sql: Client): Promise<Pick<LoadSample, 'deadReady' | 'deadLeases'>> {
  const { rows } = await sql.query<{ relname: string; dead: number }>(
    `select relname, n_dead_tup::float8 as dead
     from pg_stat_user_tables
     where schemaname = 'millrace' and relname in ('ready', 'leases')`,
  )
  const dead = (table: string): number => rows.find(({ relname }) => relname === table)?.dead ?? 0
  return { deadReady: dead('ready'), deadLeases: dead('leases') }
}
