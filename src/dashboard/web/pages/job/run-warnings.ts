import type { EntryResponse, JobPageResponse } from '../../../api-types/jobs.ts'
import { distanceText } from '../../format/duration.ts'
import { pluralize } from '../../format/numbers.ts'

type Facts = Pick<JobPageResponse, 'job' | 'journal' | 'kind'>

// A run is unusually long beyond this many leases, unless its kind often takes so long.
const LONG_RUN_FACTOR = 5

/** What is wrong with the runs of a job, in sentences: an expired lease, a very long run, lost runs. */
export function runWarnings(facts: Facts, now: number): readonly string[] {
  return [currentRunText(facts, now), lostRunsText(facts)].filter((text) => text !== '')
}

function currentRunText({ job, kind }: Facts, now: number): string {
  const { startedAt, leaseEndsAt, leaseMs, worker } = job
  if (startedAt === null || leaseEndsAt === null || leaseMs === undefined) return ''
  const overdueMs = now - Date.parse(leaseEndsAt)
  if (overdueMs > 0) {
    return `Its lease expired ${distanceText(overdueMs)} ago. Worker ${worker} has not renewed it: its event loop is blocked, its process has ended, or it cannot reach the database. The next worker that notices ends this run.`
  }
  // A caller of `mill.claim` may have requested a longer lease.
  const remainingMs = -overdueMs
  const usualMs = kind?.runMs?.p95 ?? 0
  if (now - Date.parse(startedAt) < LONG_RUN_FACTOR * Math.max(leaseMs, remainingMs, usualMs))
    return ''
  return `This run has taken far longer than its lease of ${distanceText(leaseMs)}. Worker ${worker} still holds the job, so no other worker takes over. If the handler hangs, cancel the job, and give its kind a timeout.`
}

function lostRunsText({ job, journal }: Facts): string {
  const lost = journal.items.filter(isLost)
  const [last] = lost
  if (last === undefined) return ''
  const count = pluralize({ value: lost.length, exact: journal.next === null }, 'run')
  const where = (entry: EntryResponse): string => `worker ${entry.worker ?? job.worker}`
  const opening =
    lost.length === 1 && journal.next === null
      ? `${count} was lost, in`
      : `${count} were lost, the last in`
  // A worker reports its stall only afterwards, so the last run may not have the cause yet.
  const blocked = lost.find(({ wasBlocked }) => wasBlocked === true)
  const cause =
    blocked === undefined
      ? 'The lease was not renewed: the process ended, its event loop was blocked, or it could not reach the database.'
      : `The event loop of ${blocked === last ? 'that worker' : where(blocked)} was blocked, or its process suspended. Move CPU-heavy work to a worker thread, or raise the lease.`
  return `${opening} ${where(last)}. ${cause}`
}

function isLost({ outcome, error }: EntryResponse): boolean {
  return outcome === 'stale-recovered' || (outcome === 'dead' && error?.name === 'LeaseLostError')
}
