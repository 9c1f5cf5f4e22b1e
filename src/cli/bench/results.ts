/** The results of a benchmark. Times are in milliseconds. */
export interface BenchResults {
  readonly server: ServerInfo
  /** The median time of `select 1`. */
  readonly roundTripMs: number
  /** The median time of an insert of one row, with its commit. */
  readonly commitMs: number
  readonly phases: readonly Phase[]
  readonly latency: Latency
}

export interface ServerInfo {
  readonly version: string
  readonly synchronousCommit: string
}

export type PhaseName = 'one-by-one' | 'callers' | 'bulk' | 'drain-default' | 'drain'

export interface Phase {
  readonly name: PhaseName
  /** The title in the table: `run, 100 at once`. */
  readonly title: string
  readonly jobs: number
  readonly elapsedMs: number
  /** CPU time of this process, all threads. */
  readonly nodeMs: number
}

/** The time from the call of `enqueue` to the start of the handler, in an idle worker. */
export interface Latency {
  readonly jobs: number
  readonly p50: number
  readonly p99: number
}

export function jobsPerSecond({ jobs, elapsedMs }: Phase): number {
  return (jobs / Math.max(elapsedMs, MIN_ELAPSED_MS)) * 1_000
}

export function millisecondsEach({ jobs, elapsedMs }: Phase): number {
  return elapsedMs / Math.max(jobs, 1)
}

// Avoids a division by zero.
const MIN_ELAPSED_MS = 0.001

/**
 * How many jobs each phase has. Phases that wait for each commit have fewer, so that the benchmark
 * takes only a few seconds.
 */
export interface PhaseSizes {
  readonly oneByOne: number
  readonly callers: number
  readonly bulk: number
  readonly latency: number
}

export function phaseSizes(jobs: number): PhaseSizes {
  return {
    oneByOne: Math.min(500, Math.ceil(jobs / 40)),
    callers: Math.min(10_000, Math.ceil(jobs / 2)),
    bulk: jobs,
    latency: Math.min(100, jobs),
  }
}
