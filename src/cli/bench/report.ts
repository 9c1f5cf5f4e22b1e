import { bold, keyValueTable, table } from '../output/output.ts'
import { adviceOf, describeBottleneck, formatMs } from './bottlenecks.ts'
import { jobsPerSecond, millisecondsEach } from './results.ts'
import type { BenchResults } from './results.ts'

/** The report of a benchmark. */
export interface Report {
  /** The URL without its password. */
  readonly database: string
  /** The temporary schema, which has already been dropped. */
  readonly schema: string
  readonly results: BenchResults
}

/** The report as JSON. */
export function reportDocument({ database, schema, results }: Report): object {
  const { phases, ...others } = results
  return {
    database,
    schema,
    ...others,
    phases: phases.map((phase) => ({
      ...phase,
      jobsPerSecond: jobsPerSecond(phase),
      bound: describeBottleneck(phase, results),
    })),
    advice: adviceOf(results),
  }
}

/** The report as text. */
export function reportText({ database, results }: Report): string {
  const advice = adviceOf(results)
  const parts = [
    serverText(database, results),
    phaseTable(results),
    latencyText(results),
    ...(advice.length === 0 ? [] : [[bold('Advice:'), ...advice].join('\n  ')]),
    'The handlers do nothing. Machines are noisy, so compare only numbers of the same run.',
  ]
  return parts.join('\n\n')
}

function serverText(database: string, { server, roundTripMs, commitMs }: BenchResults): string {
  return keyValueTable([
    ['database', database],
    ['PostgreSQL', server.version],
    ['synchronous_commit', server.synchronousCommit],
    ['round trip', formatMs(roundTripMs)],
    ['commit', formatMs(commitMs)],
  ])
}

function phaseTable(results: BenchResults): string {
  const rows = results.phases.map((phase) => [
    phase.title,
    phase.jobs,
    Math.round(jobsPerSecond(phase)),
    formatMs(millisecondsEach(phase)),
    describeBottleneck(phase, results),
  ])
  return table(['', 'jobs', 'jobs/s', 'each', 'limited by'], rows)
}

function latencyText({ latency: { jobs, p50, p99 }, commitMs }: BenchResults): string {
  return `from enqueue to the start of the handler, ${jobs} jobs, idle worker: p50 ${formatMs(p50)}, p99 ${formatMs(p99)}, including a commit of ${formatMs(commitMs)}`
}
