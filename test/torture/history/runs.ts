import type { Started, FaultInjected } from './fact.ts'
import { CLOCK_TOLERANCE_MS, groupBy, indexBy, runKey, runName } from './history.ts'
import type { FactOf, History } from './history.ts'

/**
 * Runs of one job begin one after the other, each with a greater number, and each is over before the
 * next begins: its handler had returned, or was told that the run was lost. A process that could not
 * hear (killed, stopped, its server gone) need not have been told; but the tables must say that
 * the run was taken from it, and the next began no earlier.
 */
export function runViolations(history: History): readonly string[] {
  const context = contextOf(history)
  return [...groupBy(history.of('started'), ({ job }) => job).values()].flatMap((started) => [
    ...started.flatMap((run, position) =>
      numberViolations(run, started.slice(0, position), context),
    ),
    ...started.flatMap((run) => overlapViolations(run, nextOf(run, started), context)),
  ])
}

type StartedFact = FactOf<'started'>

interface Context {
  readonly skew: number
  readonly records: ReadonlyMap<string, FactOf<'recorded'>>
  /** When the run was over for its worker. */
  readonly overAt: ReadonlyMap<string, number>
  readonly injectedFaults: readonly FaultInjected[]
}

function contextOf(history: History): Context {
  const overAt = new Map<string, number>()
  for (const fact of [...history.of('aborted'), ...history.of('returned')]) {
    const key = endKey(fact, fact.process)
    overAt.set(key, Math.min(fact.at, overAt.get(key) ?? Number.POSITIVE_INFINITY))
  }
  const injectedFaults = history.of('fault').filter(({ how }) => UNREACHABLE_FAULTS.has(how))
  return {
    skew: history.skew,
    records: indexBy(history.of('recorded'), runKey),
    overAt,
    injectedFaults,
  }
}

// What keeps a process from hearing that its runs are not its own any more.
const UNREACHABLE_FAULTS: ReadonlySet<string> = new Set(['kill', 'freeze', 'crash', 'isolate'])

function numberViolations(
  run: StartedFact,
  before: readonly StartedFact[],
  { injectedFaults }: Context,
): readonly string[] {
  const first = before.find((each) => each.run === run.run)
  if (first !== undefined) {
    return [`${runName(run)} began twice: in ${first.process} and in ${run.process}`]
  }
  const greatest = Math.max(0, ...before.map((each) => each.run))
  // A stopped process may begin, when it goes on, what it had claimed before and lost since.
  const wasStopped = injectedFaults.some(
    (each) => isOn(each, run) && (each.to ?? Infinity) <= run.at,
  )
  if (run.run > greatest || wasStopped) return []
  return [`${runName(run)} began after run ${greatest}`]
}

function nextOf(run: StartedFact, started: readonly StartedFact[]): StartedFact | undefined {
  const laterRuns = started.filter((each) => each.run > run.run)
  return laterRuns.toSorted((one, other) => one.run - other.run)[0]
}

function overlapViolations(
  run: StartedFact,
  next: StartedFact | undefined,
  context: Context,
): readonly string[] {
  if (next === undefined) return []
  const { records, overAt, skew } = context
  const record = records.get(runKey(run))
  if (record !== undefined && record.recordedAt > next.at + skew) {
    return [`${runName(next)} began before the end of the one before was recorded`]
  }
  if ((overAt.get(endKey(run, run.process)) ?? Infinity) <= next.at + CLOCK_TOLERANCE_MS) return []
  if (record !== undefined && record.outcome !== 'stale-recovered') {
    return [`${runName(next)} began while the run before still held its lease`]
  }
  if (wasUnreachable(run, next, context)) return []
  return [`${runName(run)} went on, and was not told that it lost its lease`]
}

/** Whether its process was struck so between the two that it could not hear. */
function wasUnreachable(
  run: StartedFact,
  next: StartedFact,
  { injectedFaults, skew }: Context,
): boolean {
  return injectedFaults.some(
    (each) => isOn(each, run) && each.from <= next.at && (each.to ?? Infinity) >= run.at - skew,
  )
}

function isOn({ target }: FaultInjected, { process }: StartedFact): boolean {
  return target === null || target === process
}

function endKey(run: Pick<Started, 'job' | 'run'>, process: string): string {
  return `${runKey(run)} ${process}`
}
