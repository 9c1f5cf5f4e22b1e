import type { ClaimedRow } from '../../claimed-row.ts'
import type { ProbeRow } from '../send/due-rows.ts'
import { toProbe } from '../discovery/peek-statements.ts'
import type { HiddenRow, NothingHidden } from '../discovery/peek-statements.ts'
import { NO_CAP, PRIORITIES } from './probes.ts'
import type { ClaimPlan, KindSet, ProbeSpace } from './probes.ts'
import { countBy, queuesServed } from './queue-turns.ts'
import { keyInQueue, probeKey } from './scan-positions.ts'
import type { Probe, ScanPosition, ScanPositions } from './scan-positions.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import { storedText } from '../../../core/stored-queue.ts'
import type { JobsLeft } from '../limits/limit-statements.ts'

type JobsOfProbe = (probe: Probe) => readonly ClaimedRow[] | undefined

interface ScanState {
  readonly space: ProbeSpace
  readonly positions: ScanPositions
  readonly now: number
}

/**
 * Moves the scan positions as far as a claim has read. `claimed` must be in order. `now` is the
 * time by which its jobs had to be due, and `limit` how many it could take.
 *
 * A probe that returned fewer jobs than it could is exhausted: the next scan starts at the current
 * time. But if another limit stopped the claim, there may be more jobs, and the next scan starts
 * after the last one taken. Returns the probes that may have more due jobs.
 */
export function recordScan(
  plan: ClaimPlan,
  claimed: readonly ClaimedRow[],
  state: ScanState & { readonly limit: number },
): readonly ProbeRow[] {
  const taken = groupByProbe(claimed, state.space.kindSets)
  // Needed only if the claim had to count.
  const isCapped = plan.mustCount ? cappedProbes(plan, claimed) : never
  let isPassed: ReturnType<typeof passedBy> | undefined
  // A claim that counts serves the queues in turn. If it was full, that cut off only the last one and those after it.
  const isFull = plan.mustCount && claimed.length >= state.limit
  const cutFromTurn = isFull ? queuesServed(plan, claimed) - 1 : Number.POSITIVE_INFINITY
  let pulled = 0
  return plan.rows.filter((row) => {
    const rows = taken(row) ?? []
    pulled += rows.length
    // Once a claim is full, the probes that follow are not made. In a claim that counts all probes are
    // made, but the kind sets of a priority take turns, so being full tells nothing about any of them.
    const exhausted = plan.mustCount
      ? rows.length < row.most &&
        ((row.turn < cutFromTurn && !isCapped(row)) || (isPassed ??= passedBy(plan, taken))(row))
      : pulled < state.limit && rows.length < row.most
    state.positions.scanned(row, { last: positionOf(rows.at(-1)), exhausted, now: state.now })
    return !exhausted
  })
}

/** The same for the claim of a limited queue, which has made all probes that its limits allowed. */
export function recordLimitedScan(
  plan: ClaimPlan,
  claimed: readonly ClaimedRow[],
  state: ScanState & { readonly leftIn: (queue: StoredQueue) => JobsLeft },
): readonly ProbeRow[] {
  const taken = groupByProbe(claimed, state.space.kindSets)
  // Only needed for a group with several probes.
  let isPassed: ReturnType<typeof passedBy> | undefined
  return plan.rows.filter((row) => {
    const rows = taken(row) ?? []
    const last = rows.at(-1)
    const left = state.leftIn(row.queue)
    const exhausted =
      last === undefined
        ? left !== 'any' || (isPassed ??= passedBy(plan, taken))(row)
        : left === 'none' && rows.length < row.most
    state.positions.scanned(row, { last: positionOf(last), exhausted, now: state.now })
    return !exhausted
  })
}

function positionOf(job: ClaimedRow | undefined): ScanPosition | undefined {
  return job && { due: job.due_at, id: job.job_id }
}

function never(): boolean {
  return false
}

/** The same after the worker has read only the first job of each probe. Probes without one are exhausted. */
export function recordPeek(plan: ClaimPlan, found: readonly Probe[], state: ScanState): void {
  const waiting = new Set(found.map(probeKey))
  const scan = { last: undefined, exhausted: true, now: state.now }
  for (const row of plan.rows) if (!waiting.has(probeKey(row))) state.positions.scanned(row, scan)
}

/** Moves positions back to due jobs that were found before them. Returns whether there were any. */
export function lowerPositions(
  rows: readonly (HiddenRow | NothingHidden)[],
  positions: ScanPositions,
): boolean {
  const hidden = rows.filter((row) => row.queue !== null)
  for (const row of hidden) positions.lower(toProbe(row), { due: row.due_at, id: row.job_id })
  return hidden.length > 0
}

/** Whether a kind set or a queue took as many jobs as it was allowed. */
export function hasReachedCap(plan: ClaimPlan, claimed: readonly ClaimedRow[]): boolean {
  return claimed.length > 0 && plan.rows.some(cappedProbes(plan, claimed))
}

/**
 * Tells which probes may have found more jobs than their kind set or queue could take. If any queue reached its
 * cap, that is true of all kind sets with a cap: jobs that this queue could not run were counted before
 * those of other queues.
 */
function cappedProbes(plan: ClaimPlan, claimed: readonly ClaimedRow[]): (row: ProbeRow) => boolean {
  const ofQueue = countBy(claimed, ({ queue }) => queue)
  const ofKind = countBy(claimed, ({ kind }) => kind)
  const isFull = (row: ProbeRow): boolean => ofQueue(row.queue) >= row.queue_most
  const isAnyFull = plan.rows.some(isFull)
  return (row) =>
    isFull(row) ||
    (row.kindSetMax !== NO_CAP && (isAnyFull || ofKind(row.kinds[0] ?? '') >= row.kindSetMax))
}

/**
 * Tells which probes are known to be exhausted although the claim was full. Within a queue and a
 * kind set jobs are taken in order. So if a later probe returned a job, the earlier ones returned all
 * they had found.
 */
function passedBy(plan: ClaimPlan, taken: JobsOfProbe): (row: ProbeRow) => boolean {
  const furthest = new Map<string, number>()
  for (const row of plan.rows) {
    if (taken(row) === undefined) continue
    const key = `${row.kindSet} ${storedText(row.queue)}`
    furthest.set(key, Math.max(furthest.get(key) ?? -1, orderOf(row)))
  }
  return (row) =>
    row.places === undefined &&
    orderOf(row) < (furthest.get(`${row.kindSet} ${storedText(row.queue)}`) ?? -1)
}

/** Probes without reserved slots come first. */
function orderOf(row: ProbeRow): number {
  return row.places === undefined ? row.level : row.level + PRIORITIES.length
}

function groupByProbe(claimed: readonly ClaimedRow[], kindSets: readonly KindSet[]): JobsOfProbe {
  const indexOfKind = new Map(
    kindSets.flatMap((kindSet, index) => kindSet.kinds.map((kind) => [kind, index] as const)),
  )
  // Not by `probeKey`, because a claim for groups would build a string for each job.
  const byQueue = new Map<StoredQueue, Record<number, ClaimedRow[]>>()
  let last: ClaimedRow | undefined
  let group: ClaimedRow[] = []
  for (const row of claimed) {
    // The jobs are in order, so most belong to the group of the one before, and need no key.
    if (last === undefined || !isOfOneProbe(row, last)) {
      const key = keyInQueue({
        queue: row.queue,
        level: row.priority,
        kindSet: indexOfKind.get(row.kind) ?? -1,
      })
      const probes = byQueue.get(row.queue) ?? {}
      byQueue.set(row.queue, probes)
      group = probes[key] ??= []
    }
    group.push(row)
    last = row
  }
  return (probe) => byQueue.get(probe.queue)?.[keyInQueue(probe)]
}

function isOfOneProbe(one: ClaimedRow, other: ClaimedRow): boolean {
  return one.priority === other.priority && one.queue === other.queue && one.kind === other.kind
}
