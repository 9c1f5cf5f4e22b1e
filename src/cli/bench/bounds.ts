import { jobsPerSecond, millisecondsEach } from './figures.ts'
import type { Figures, Phase, PhaseName } from './figures.ts'

/**
 * Describes the bottleneck of a phase, as far as the client can see: the commit, this process, or
 * otherwise the server and the network. This and the advice are pure functions of the results.
 */
export function boundOf(phase: Phase, { roundTripMs, commitMs }: Figures): string {
  const busy = `${Math.round(share(phase) * 100)} % of a core`
  if (phase.name === 'one-by-one') {
    const each = millisecondsEach(phase)
    if (commitMs >= each * MOST_OF_IT) return `the commit, ${ms(commitMs)} of ${ms(each)}`
    if (roundTripMs >= each * MOST_OF_IT) return `the round trip, ${ms(roundTripMs)} of ${ms(each)}`
    return `the statement, ${ms(each)} including a commit of ${ms(commitMs)}`
  }
  if (share(phase) >= BUSY) return `this process, ${busy}`
  return `the server or the network; this process uses ${busy}`
}

/** Returns advice for results that stand out. */
export function adviceOf(figures: Figures): readonly string[] {
  return [
    ...aboutCommits(figures),
    ...aboutDistance(figures),
    ...aboutCallers(figures),
    ...aboutDrain(figures),
    ...aboutDurability(figures),
  ]
}

/** Formats milliseconds with about two significant digits. */
export function ms(milliseconds: number): string {
  const digits = milliseconds < 1 ? 2 : milliseconds < 10 ? 1 : 0
  return `${milliseconds.toFixed(digits)} ms`
}

const MOST_OF_IT = 0.6
const BUSY = 0.85
const SLOW_COMMIT = 3
const FAR = 1
const MUCH_FASTER = 3
const FASTER = 1.2

function share({ nodeMs, elapsedMs }: Phase): number {
  return elapsedMs === 0 ? 0 : nodeMs / elapsedMs
}

function aboutCommits({ commitMs }: Figures): readonly string[] {
  if (commitMs < SLOW_COMMIT) return []
  const most = Math.round(1_000 / commitMs)
  return [
    `A commit takes ${ms(commitMs)}, so code that awaits each enqueue reaches at most ${most} jobs/s. Use enqueueMany or concurrent calls: they share commits.`,
  ]
}

function aboutDistance({ roundTripMs }: Figures): readonly string[] {
  if (roundTripMs < FAR) return []
  return [
    `Each statement waits ${ms(roundTripMs)} for the network. Run workers near the server. Batches and a higher concurrency help too.`,
  ]
}

function aboutCallers({ phases }: Figures): readonly string[] {
  const ratio = ratioOf(phases, 'callers', 'one-by-one')
  if (ratio < MUCH_FASTER) return []
  return [
    `Concurrent callers enqueue ${ratio.toFixed(0)} × as many jobs as one that awaits each call: they share statements and commits.`,
  ]
}

function aboutDrain({ phases }: Figures): readonly string[] {
  const drain = phases.find(({ name }) => name === 'drain')
  if (drain === undefined) return []
  const ratio = ratioOf(phases, 'drain', 'drain-default')
  const more =
    ratio < FASTER
      ? 'A higher concurrency gains little here, because the handlers do nothing. Raise it for handlers that wait for something.'
      : `The higher concurrency runs ${ratio.toFixed(1)} × as many jobs as the default.`
  const processes =
    share(drain) < BUSY
      ? 'More worker processes help only if the server has idle CPU cores.'
      : 'A worker uses one core. A second process helps if the server has idle CPU cores.'
  return [more, processes]
}

function aboutDurability({ server }: Figures): readonly string[] {
  if (server.synchronousCommit !== 'off') return []
  return [
    'synchronous_commit is off: the server is faster, but may lose the last commits if it crashes.',
  ]
}

function ratioOf(phases: readonly Phase[], of: PhaseName, to: PhaseName): number {
  const [above, below] = [of, to].map((each) => phases.find(({ name }) => name === each))
  if (above === undefined || below === undefined) return 0
  return jobsPerSecond(above) / jobsPerSecond(below)
}
