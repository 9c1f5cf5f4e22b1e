import type { Started, Recorded } from './fact.ts'
import { groupBy, runName } from './history.ts'
import type { History } from './history.ts'

/**
 * Every acknowledged job ends up in exactly one table, and has one record for each of the runs 1 …
 * n. Only the last one may end the job. If none does, the job is pending or running, or ended while
 * it waited.
 */
export function jobViolations(history: History): readonly string[] {
  const stored = groupBy(history.of('stored'), ({ job }) => job)
  const recorded = groupBy(history.of('recorded'), ({ job }) => job)
  const started = groupBy(history.of('started'), ({ job }) => job)
  const waited = new Set(history.of('ended-waiting').map(({ job }) => job))
  const acknowledged = new Set(history.of('enqueued').map(({ job }) => job))
  const lost = [...acknowledged].filter((job) => !stored.has(job))
  const orphans = [...recorded.keys()].filter((job) => !stored.has(job))
  return [
    ...enqueueViolations(history),
    ...lost.map((job) => `job ${job} was acknowledged and is in no table`),
    ...orphans.map((job) => `job ${job} has records and is in no table`),
    ...[...stored].flatMap(([job, found]) => {
      const places = found.flatMap((each) => each.places)
      const records = recorded.get(job) ?? []
      return [
        ...tableViolations(job, places),
        ...recordViolations({ job, hasWaited: waited.has(job) }, places, records),
        ...unrecordedViolations(started.get(job) ?? [], places, records),
      ]
    }),
  ]
}

/** Each enqueue has one job, and none if it was rolled back. */
function enqueueViolations(history: History): readonly string[] {
  const jobs = new Map<number, Set<string>>()
  for (const { enqueue, job } of [...history.of('enqueued'), ...history.of('stored')]) {
    if (enqueue !== null) jobs.set(enqueue, (jobs.get(enqueue) ?? new Set()).add(job))
  }
  const rolledBack = new Set(history.of('rolled-back').map(({ enqueue }) => enqueue))
  return [...jobs].flatMap(([enqueue, found]) => {
    const all = [...found].join(' and ')
    if (rolledBack.has(enqueue))
      return [`enqueue ${enqueue} was rolled back, and there is job ${all} of it`]
    return found.size > 1 ? [`enqueue ${enqueue} made the jobs ${all}`] : []
  })
}

function tableViolations(job: string, places: readonly string[]): readonly string[] {
  if (places.length === 1) return []
  return [`job ${job} is in ${places.join(' and ') || 'no state table'}, not in exactly one`]
}

function recordViolations(
  { job, hasWaited }: { readonly job: string; readonly hasWaited: boolean },
  places: readonly string[],
  records: readonly Recorded[],
): readonly string[] {
  const inOrder = records.toSorted((one, other) => one.run - other.run)
  const runs = inOrder.map(({ run }) => run)
  if (runs.some((run, position) => run !== position + 1)) {
    return [`job ${job} has records of the runs ${runs.join(', ')}, not of each once`]
  }
  const ends = inOrder.filter(isEnd)
  const isEnded = places.length === 1 && places[0] === 'finished'
  // A job may end without a run: cancelled or expired before its first, or between two.
  const isWithoutRun = hasWaited || inOrder.length === 0
  const hasExpectedEnds = ends.length === (isEnded && !isWithoutRun ? 1 : 0)
  const isLast = ends.length === 0 || ends[0] === inOrder.at(-1)
  if (hasExpectedEnds && isLast) return []
  const outcomes = inOrder.map(({ outcome }) => outcome).join(', ')
  return [`job ${job} went ${outcomes || 'nowhere'}, and is in ${places.join(' and ')}`]
}

/** Every run that started is recorded, except the run that holds the lease now. */
function unrecordedViolations(
  started: readonly Started[],
  places: readonly string[],
  records: readonly Recorded[],
): readonly string[] {
  const numbers = new Set(records.map(({ run }) => run))
  const isRunning = ({ run }: Started): boolean =>
    places.includes('leases') && run === numbers.size + 1
  return started
    .filter((each) => !numbers.has(each.run) && !isRunning(each))
    .map((each) => `${runName(each)} began and is not recorded`)
}

function isEnd({ outcome }: Recorded): boolean {
  return ENDS.has(outcome)
}

const ENDS: ReadonlySet<string> = new Set(['completed', 'dead', 'cancelled'])
