import type { Started, FaultInjected } from './fact.ts'
import { CLOCK_TOLERANCE_MS, groupBy, indexBy, runKey, runName } from './history.ts'
import type { FactOf, History } from './history.ts'

/**
 * The runs of a job have increasing numbers, and each ends before the next starts: its handler
 * returned or was aborted. An unreachable process (killed, frozen, or without its server) need not
 * have aborted it, but the tables must show that the run was recovered before the next started.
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

// Faults that keep a process from noticing that it has lost its runs.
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
  // When a frozen process resumes, it may start a run that it claimed before and has lost since.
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
  return [`${runName(run)} continued, and was not aborted when it lost its lease`]
}

/** Whether a fault made its process unreachable between the two runs. */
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
