import { open, shutdownSignal } from '../../index.ts'
import { DONE, NO } from '../exit-code.ts'
import type { ExitCode } from '../exit-code.ts'
import type { Output } from '../output/output.ts'
import { checkServer, serverUrl, shownUrl } from '../input/server-url.ts'
import { drain } from './drain-phase.ts'
import { enqueueByCallers, enqueueInBulk, enqueueOneByOne } from './enqueue-phases.ts'
import type { Bench } from './enqueue-phases.ts'
import { sizesOf } from './figures.ts'
import type { Figures } from './figures.ts'
import { measureLatency } from './latency-phase.ts'
import { makeSchema, onServer } from './own-schema.ts'
import { reportDocument, reportText } from './report.ts'
import { measureServer } from './server-times.ts'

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
  const { href } = shownUrl(serverUrl(options.database, CURE))
  const signal = shutdownSignal()
  await checkServer(options.database)
  await using schema = await makeSchema(options.database)
  output.remark(`measuring ${href}, in the new schema ${schema.name}`)
  const measuring = { ...options, schema: schema.name, signal, output }
  const figures = await measure(measuring).catch((error: unknown) => {
    // After an interruption any error is expected. Errors from dropping the schema are still reported.
    if (!signal.aborted) throw error
    return null
  })
  if (figures === null) {
    output.document(null, () => 'stopped before the end')
    return NO
  }
  const report = { database: href, schema: schema.name, figures }
  output.document(reportDocument(report), () => reportText(report))
  return DONE
}

const CURE = 'the benchmark needs a server: postgres://user@host/name.'

interface Measuring extends BenchOptions {
  readonly schema: string
  readonly signal: AbortSignal
  readonly output: Output
}

async function measure(measuring: Measuring): Promise<Figures> {
  const { database, schema } = measuring
  const times = await onServer(database, (client) => measureServer(client, schema))
  return { ...times, ...(await measurePhases(measuring)) }
}

async function measurePhases(measuring: Measuring): Promise<Pick<Figures, 'phases' | 'latency'>> {
  const { database, schema, jobs, concurrency, signal, output } = measuring
  await using mill = await open(database, { schema, migrate: 'auto' })
  const bench: Bench = { mill, signal }
  const sizes = sizesOf(jobs)
  output.remark('  enqueuing')
  const enqueued = [
    await enqueueOneByOne(bench, sizes.oneByOne),
    await enqueueByCallers(bench, sizes.callers),
    await enqueueInBulk(bench, sizes.bulk),
  ]
  const waiting = enqueued.reduce((sum, phase) => sum + phase.jobs, 0)
  output.remark('  running jobs')
  const drained = [
    await drain(bench, { name: 'drain-default', title: 'run, default worker', jobs: waiting }),
  ]
  await enqueueInBulk(bench, jobs)
  const title = `run, ${concurrency} at once`
  drained.push(await drain(bench, { name: 'drain', title, jobs }, { concurrency }))
  output.remark('  measuring latency')
  return { phases: [...enqueued, ...drained], latency: await measureLatency(bench, sizes.latency) }
}
