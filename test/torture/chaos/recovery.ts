import type { Fact } from '../history/fact.ts'
import { groupBy, historyOf } from '../history/history.ts'
import type { FactOf, History } from '../history/history.ts'
import { median } from '../ratio.ts'
import type { InjectedFault } from './crew.ts'
import { LEASE_MS } from './kinds.ts'

/**
 * How long it takes until work goes on after a fault: from its end to the next settlement, by the
 * worker that it hit, or by any where it hit all; for a producer to its next answer. A worker that is killed settles nothing any more:
 * there it is the time from its end until the last of the jobs it had is begun elsewhere, which a
 * lease bounds. Pure: strikes and facts in, times out.
 */
export interface Recovery {
  readonly how: string
  /** Faults that no other met before work went on. */
  readonly isolated: Times
  /** Those that another met, or found not yet recovered from one before. */
  readonly overlapping: Times
  /** Faults behind which nothing came: something else ended the process first, or it had no jobs. */
  readonly unknown: number
}

/** Milliseconds; NaN of none. */
export interface Times {
  readonly count: number
  readonly medianMs: number
  readonly maxMs: number
}

export function recoveriesOf(
  faults: readonly InjectedFault[],
  facts: readonly Fact[],
): readonly Recovery[] {
  const history = historyOf(facts, 0)
  const settled = history.of('settled')
  const ofProcess = groupBy<FactOf<'settled' | 'enqueued'>>(
    [...settled, ...history.of('enqueued')],
    ({ process }) => process,
  )
  const killed = killedRuns(history)
  return [...groupBy(faults, ({ how }) => how)].map(([how, found]) => {
    const times = found.flatMap((fault): readonly Time[] => {
      const [ms] = timesOf(fault)
      return ms === undefined
        ? []
        : [{ ms, overlaps: overlaps({ ...fault, to: fault.to + ms }, faults) }]
    })
    const isolated = summarize(times.filter(({ overlaps }) => !overlaps))
    const overlapping = summarize(times.filter(({ overlaps }) => overlaps))
    return { how, isolated, overlapping, unknown: found.length - times.length }
  })

  function timesOf(fault: InjectedFault): readonly number[] {
    const { how, target, to } = fault
    if (how === 'kill') return timeUntilRestart(fault, killed.get(target ?? '') ?? [])
    const own = target === null ? settled : (ofProcess.get(target) ?? [])
    const next = firstAfter(own, to)
    return next === undefined ? [] : [next.at - to]
  }
}

interface Time {
  readonly ms: number
  readonly overlaps: boolean
}

function summarize(times: readonly Time[]): Times {
  const all = times.map(({ ms }) => ms)
  return { count: all.length, medianMs: median(all), maxMs: Math.max(...all) }
}

/** Whether another fault reached into the time from this one's begin to the end of its recovery. */
function overlaps(fault: InjectedFault, faults: readonly InjectedFault[]): boolean {
  return faults.some(({ how, target, from, to }) => {
    if (how === fault.how && from === fault.from) return false
    const isSame = target === null || fault.target === null || target === fault.target
    return isSame && from <= fault.to && to + (AFTEREFFECT_MS[how] ?? SETTLE_MS) >= fault.from
  })
}

// Connections that are dead without saying so are given up after 30 s.
const AFTEREFFECT_MS: Readonly<Record<string, number>> = { blackhole: 35_000 }

/**
 * Jobs of killed workers that came elsewhere too late: later than a lease, what looking for lapsed
 * ones takes, and the time that others could do nothing because of what was done to all meanwhile, or
 * because they were not there yet.
 */
export function lateRecoveries(
  faults: readonly InjectedFault[],
  facts: readonly Fact[],
): readonly string[] {
  const killed = killedRuns(historyOf(facts, 0))
  const global = faults.filter(({ how }) => how !== 'kill')
  return faults
    .filter(({ how }) => how === 'kill')
    .flatMap((fault) => {
      const name = fault.target ?? ''
      const [tookMs = 0] = timeUntilRestart(fault, killed.get(name) ?? [])
      const until = fault.to + tookMs
      const excused = global
        .filter(({ from, to }) => from < until && to > fault.to - LEASE_MS)
        .reduce((sum, { from, to }) => sum + (to - from) + SETTLE_MS, 0)
      const bound = LEASE_MS + RECOVERY_DELAY_MS + excused
      if (tookMs <= bound) return []
      return [`the jobs of ${name}, killed, were begun elsewhere after ${Math.round(tookMs)} ms`]
    })
}

// A second of grace, a look each lease, one that is passed over by who doubts its clock, a backoff.
const RECOVERY_DELAY_MS = 10_000
// After each fault that is over connections are made anew, and clocks are set.
const SETTLE_MS = 5_000

interface LostRun {
  readonly beganAt: number
  /** The next run of the job; undefined where it is dead. */
  readonly nextAt: number | undefined
}

/** By worker: the runs that were taken from it, and when they were begun elsewhere. */
function killedRuns(history: History): ReadonlyMap<string, readonly LostRun[]> {
  const started = groupBy(history.of('started'), ({ job }) => job)
  const lost = history.of('recorded').filter(({ outcome }) => outcome === 'stale-recovered')
  const runs = lost.map((record) => ({
    worker: record.worker,
    beganAt: record.startedAt,
    nextAt: withoutSpreadDelay(record, firstRunAfter(started.get(record.job) ?? [], record.run)),
  }))
  return groupBy(runs, ({ worker }) => worker)
}

/** Jobs that are lost again and again are kept apart for longer than a backoff: that is no slowness. */
function withoutSpreadDelay(
  { recordedAt, dueAt }: FactOf<'recorded'>,
  nextAt: number | undefined,
): number | undefined {
  if (nextAt === undefined || dueAt === null) return nextAt
  return nextAt - Math.max(0, dueAt - recordedAt - BACKOFF_MS)
}

const BACKOFF_MS = 1_000

function firstRunAfter(started: readonly FactOf<'started'>[], run: number): number | undefined {
  return started.find((each) => each.run > run)?.at
}

function timeUntilRestart(
  { from, to }: InjectedFault,
  lost: readonly LostRun[],
): readonly number[] {
  const times = lost
    .filter(({ beganAt }) => beganAt <= from)
    .flatMap(({ nextAt }) => (nextAt === undefined || nextAt < to ? [] : [nextAt - to]))
  return times.length === 0 ? [] : [Math.max(...times)]
}

function firstAfter(
  facts: readonly FactOf<'settled' | 'enqueued'>[],
  instant: number,
): FactOf<'settled' | 'enqueued'> | undefined {
  let [low, high] = [0, facts.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((facts[middle]?.at ?? 0) < instant) low = middle + 1
    else high = middle
  }
  return facts[low]
}
