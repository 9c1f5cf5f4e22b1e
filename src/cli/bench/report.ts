import { bold, facts, table } from '../output/output.ts'
import { adviceOf, boundOf, ms } from './bounds.ts'
import { jobsPerSecond, millisecondsEach } from './figures.ts'
import type { Figures } from './figures.ts'

/** The report of a benchmark. */
export interface Report {
  /** The URL without its password. */
  readonly database: string
  /** The temporary schema, which has already been dropped. */
  readonly schema: string
  readonly figures: Figures
}

/** The report as JSON. */
export function reportDocument({ database, schema, figures }: Report): object {
  const { phases, ...others } = figures
  return {
    database,
    schema,
    ...others,
    phases: phases.map((phase) => ({
      ...phase,
      jobsPerSecond: jobsPerSecond(phase),
      bound: boundOf(phase, figures),
    })),
    advice: adviceOf(figures),
  }
}

/** The report as text. */
export function reportText({ database, figures }: Report): string {
  const advice = adviceOf(figures)
  const parts = [
    serverText(database, figures),
    phaseTable(figures),
    latencyText(figures),
    ...(advice.length === 0 ? [] : [[bold('Advice:'), ...advice].join('\n  ')]),
    'The handlers do nothing. Machines are noisy, so compare only numbers of the same run.',
  ]
  return parts.join('\n\n')
}

function serverText(database: string, { server, roundTripMs, commitMs }: Figures): string {
  return facts([
    ['database', database],
    ['PostgreSQL', server.version],
    ['synchronous_commit', server.synchronousCommit],
    ['round trip', ms(roundTripMs)],
    ['commit', ms(commitMs)],
  ])
}

function phaseTable(figures: Figures): string {
  const rows = figures.phases.map((phase) => [
    phase.title,
    phase.jobs,
    Math.round(jobsPerSecond(phase)),
    ms(millisecondsEach(phase)),
    boundOf(phase, figures),
  ])
  return table(['', 'jobs', 'jobs/s', 'each', 'limited by'], rows)
}

function latencyText({ latency: { jobs, p50, p99 }, commitMs }: Figures): string {
  return `from enqueue to the start of the handler, ${jobs} jobs, idle worker: p50 ${ms(p50)}, p99 ${ms(p99)}, including a commit of ${ms(commitMs)}`
}
