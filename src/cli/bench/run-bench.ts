import { open, shutdownSignal } from '../../index.ts'
import { EXIT_OK, EXIT_NEGATIVE } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import type { Output } from '../output/output.ts'
import { checkServer, serverUrl, redactUrl } from '../input/server-url.ts'
import { enqueueConcurrently, enqueueInBulk, enqueueOneByOne } from './enqueue-phases.ts'
import type { Bench } from './enqueue-phases.ts'
import { phaseSizes } from './results.ts'
import type { BenchResults, Phase, Latency } from './results.ts'
import { createTempSchema, withConnection } from './temp-schema.ts'
import { reportDocument, reportText } from './report.ts'
import { measureServer } from './server-times.ts'
import type { WorkerOptions } from '../../index.ts'
import { NOOP } from './noop.ts'
import { startStopwatch, elapsedSince } from './stopwatch.ts'
import type { Stopwatch } from './stopwatch.ts'
import { setTimeout as pause } from 'node:timers/promises'
import { percentile } from '../../core/numbers.ts'

export interface BenchOptions {
  readonly database: string
  readonly jobs: number
  readonly concurrency: number
}

/**
 * Runs `millrace bench`. It measures the user's server through the public API, with jobs whose
 * handlers do nothing. It works in a new schema, and drops it at the end, also after an error or an
 * interruption.
 */
export async function runBench(options: BenchOptions, output: Output): Promise<ExitCode> {
  const { href } = redactUrl(serverUrl(options.database, NEEDS_SERVER_MESSAGE))
  const signal = shutdownSignal()
  await checkServer(options.database)
  await using schema = await createTempSchema(options.database)
  output.info(`measuring ${href}, in the new schema ${schema.name}`)
  const context = { ...options, schema: schema.name, signal, output }
  const results = await measure(context).catch((error: unknown) => {
    // After an interruption any error is expected. Errors from dropping the schema are still reported.
    if (!signal.aborted) throw error
    return null
  })
  if (results === null) {
    output.document(null, () => 'interrupted before completion')
    return EXIT_NEGATIVE
  }
  const report = { database: href, schema: schema.name, results }
  output.document(reportDocument(report), () => reportText(report))
  return EXIT_OK
}

const NEEDS_SERVER_MESSAGE = 'the benchmark needs a server: postgres://user@host/name.'

interface MeasureContext extends BenchOptions {
  readonly schema: string
  readonly signal: AbortSignal
  readonly output: Output
}

async function measure(context: MeasureContext): Promise<BenchResults> {
  const { database, schema, jobs, concurrency, signal, output } = context
  const times = await withConnection(database, (client) => measureServer(client, schema))
  await using mill = await open(database, { schema, migrate: 'auto' })
  const bench: Bench = { mill, signal }
  const sizes = phaseSizes(jobs)
  output.info('  enqueuing')
  const enqueued = [
    await enqueueOneByOne(bench, sizes.oneByOne),
    await enqueueConcurrently(bench, sizes.callers),
    await enqueueInBulk(bench, sizes.bulk),
  ]
  const waiting = enqueued.reduce((sum, phase) => sum + phase.jobs, 0)
  output.info('  running jobs')
  const drained = [
    await drain(bench, { name: 'drain-default', title: 'run, default worker', jobs: waiting }),
  ]
  await enqueueInBulk(bench, jobs)
  const title = `run, ${concurrency} at once`
  drained.push(await drain(bench, { name: 'drain', title, jobs }, { concurrency }))
  output.info('  measuring latency')
  const latency = await measureLatency(bench, sizes.latency)
  return { ...times, phases: [...enqueued, ...drained], latency }
}

/**
 * Runs jobs that were enqueued before the worker starts. The time is from the start of the first
 * handler until the last job is recorded, including what the worker still writes after the last
 * handler.
 */
async function drain(
  bench: Bench,
  phase: Pick<Phase, 'name' | 'title' | 'jobs'>,
  options: WorkerOptions = {},
): Promise<Phase> {
  bench.signal.throwIfAborted()
  const worker = bench.mill.worker(options)
  let stopwatch: Stopwatch | undefined
  let remaining = phase.jobs
  const drained = new Promise<void>((resolve) => {
    bench.signal.addEventListener('abort', () => resolve(), { once: true })
    worker.handle(NOOP, () => {
      stopwatch ??= startStopwatch()
      remaining -= 1
      if (remaining === 0) resolve()
    })
  })
  await worker.start()
  await drained
  await worker.stop()
  bench.signal.throwIfAborted()
  return { ...phase, ...(stopwatch ?? startStopwatch()).stop() }
}

/** Enqueues one job at a time, so that the worker is idle each time. */
async function measureLatency(bench: Bench, jobs: number): Promise<Latency> {
  const waits = (await measureWaits(bench, jobs + WARM_UP_JOBS)).slice(WARM_UP_JOBS)
  return { jobs, p50: percentile(waits, 0.5), p99: percentile(waits, 0.99) }
}

const ENQUEUE_INTERVAL_MS = 20
// Jobs that are not counted: at first the worker checks its listening connection and prepares
// statements.
const WARM_UP_JOBS = 25

async function measureWaits({ mill, signal }: Bench, jobs: number): Promise<readonly number[]> {
  const enqueuedAt = new Map<number, bigint>()
  const waits: number[] = []
  const worker = mill.worker().handle(NOOP, ({ number }) => {
    const start = enqueuedAt.get(number)
    if (start !== undefined) waits.push(elapsedSince(start))
  })
  await worker.start()
  try {
    for (let number = 0; number < jobs; number += 1) {
      enqueuedAt.set(number, process.hrtime.bigint())
      await Promise.all([
        mill.enqueue(NOOP, { number }),
        pause(ENQUEUE_INTERVAL_MS, undefined, { signal }),
      ])
    }
    while (waits.length < jobs) await pause(ENQUEUE_INTERVAL_MS, undefined, { signal })
  } finally {
    await worker.stop()
  }
  return waits
}
