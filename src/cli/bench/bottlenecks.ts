import { jobsPerSecond, millisecondsEach } from './results.ts'
import type { BenchResults, Phase, PhaseName } from './results.ts'

/**
 * Describes the bottleneck of a phase, as far as the client can see: the commit, this process, or
 * otherwise the server and the network. This and the advice are pure functions of the results.
 */
export function describeBottleneck(phase: Phase, { roundTripMs, commitMs }: BenchResults): string {
  const busy = `${Math.round(cpuShare(phase) * 100)} % of a core`
  if (phase.name === 'one-by-one') {
    const each = millisecondsEach(phase)
    if (commitMs >= each * DOMINANT_SHARE)
      return `the commit, ${formatMs(commitMs)} of ${formatMs(each)}`
    if (roundTripMs >= each * DOMINANT_SHARE)
      return `the round trip, ${formatMs(roundTripMs)} of ${formatMs(each)}`
    return `the statement, ${formatMs(each)} including a commit of ${formatMs(commitMs)}`
  }
  if (cpuShare(phase) >= BUSY_CPU_SHARE) return `this process, ${busy}`
  return `the server or the network; this process uses ${busy}`
}

/** Returns advice for results that stand out. */
export function adviceOf(results: BenchResults): readonly string[] {
  return [
    ...commitAdvice(results),
    ...networkAdvice(results),
    ...callerAdvice(results),
    ...drainAdvice(results),
    ...durabilityAdvice(results),
  ]
}

/** Formats milliseconds with about two significant digits. */
export function formatMs(milliseconds: number): string {
  const digits = milliseconds < 1 ? 2 : milliseconds < 10 ? 1 : 0
  return `${milliseconds.toFixed(digits)} ms`
}

const DOMINANT_SHARE = 0.6
const BUSY_CPU_SHARE = 0.85
const SLOW_COMMIT_MS = 3
const SLOW_ROUND_TRIP_MS = 1
const LARGE_SPEEDUP = 3
const MIN_SPEEDUP = 1.2

function cpuShare({ nodeMs, elapsedMs }: Phase): number {
  return elapsedMs === 0 ? 0 : nodeMs / elapsedMs
}

function commitAdvice({ commitMs }: BenchResults): readonly string[] {
  if (commitMs < SLOW_COMMIT_MS) return []
  const maxRate = Math.round(1_000 / commitMs)
  return [
    `A commit takes ${formatMs(commitMs)}, so code that awaits each enqueue reaches at most ${maxRate} jobs/s. Use enqueueMany or concurrent calls: they share commits.`,
  ]
}

function networkAdvice({ roundTripMs }: BenchResults): readonly string[] {
  if (roundTripMs < SLOW_ROUND_TRIP_MS) return []
  return [
    `Each statement waits ${formatMs(roundTripMs)} for the network. Run workers near the server. Batches and a higher concurrency help too.`,
  ]
}

function callerAdvice({ phases }: BenchResults): readonly string[] {
  const ratio = speedupOf(phases, 'callers', 'one-by-one')
  if (ratio < LARGE_SPEEDUP) return []
  return [
    `Concurrent callers enqueue ${ratio.toFixed(0)} × as many jobs as one that awaits each call: they share statements and commits.`,
  ]
}

function drainAdvice({ phases }: BenchResults): readonly string[] {
  const drain = phases.find(({ name }) => name === 'drain')
  if (drain === undefined) return []
  const ratio = speedupOf(phases, 'drain', 'drain-default')
  const concurrencyHint =
    ratio < MIN_SPEEDUP
      ? 'A higher concurrency gains little here, because the handlers do nothing. Raise it for handlers that wait for something.'
      : `The higher concurrency runs ${ratio.toFixed(1)} × as many jobs as the default.`
  const processHint =
    cpuShare(drain) < BUSY_CPU_SHARE
      ? 'More worker processes help only if the server has idle CPU cores.'
      : 'A worker uses one core. A second process helps if the server has idle CPU cores.'
  return [concurrencyHint, processHint]
}

function durabilityAdvice({ server }: BenchResults): readonly string[] {
  if (server.synchronousCommit !== 'off') return []
  return [
    'synchronous_commit is off: the server is faster, but may lose the last commits if it crashes.',
  ]
}

function speedupOf(phases: readonly Phase[], faster: PhaseName, slower: PhaseName): number {
  const [numerator, denominator] = [faster, slower].map((each) =>
    phases.find(({ name }) => name === each),
  )
  if (numerator === undefined || denominator === undefined) return 0
  return jobsPerSecond(numerator) / jobsPerSecond(denominator)
}
