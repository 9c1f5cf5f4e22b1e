import { ulid } from 'ulid'
import { joinQueue } from '../../../core/stored-queue.ts'
import { createCounts } from './counts.ts'
import type { Row } from './counts.ts'
import { generatePastSteps } from './past-steps.ts'
import type { Random } from './random.ts'
import { generateRuns, MAX_FAILURES } from './past-runs.ts'
import type { PastRun } from './past-runs.ts'
import { sellerOf, WORKLOADS } from './workloads.ts'
import type { Workload } from './workloads.ts'
import { recordError } from '../../../core/recorded-error.ts'

/** Rows for the tables of Millrace: the jobs that ended within the last hour, and the charts of 90 days. */
export interface History {
  readonly jobs: readonly Row[]
  readonly finished: readonly Row[]
  readonly journal: readonly Row[]
  readonly rollups: readonly Row[]
  readonly steps: readonly Row[]
}

const MINUTE = 60_000

/** Generates the jobs of the hour before `now`. Jobs that would not have ended by now are left out. */
export function generateHistory(now: number, random: Random): History {
  const jobs: Row[] = []
  const finished: Row[] = []
  const journal: Row[] = []
  const counts = createCounts()
  for (const { workload, createdAt } of arrivals(now, random)) {
    const runs = generateRuns(workload, { createdAt, now, random })
    const last = runs.at(-1)
    if (last === undefined || last.endedAt > now || last.retryAt !== null) continue
    const id = ulid(createdAt, random.next)
    const { queue, kind, input } = workload
    const payload = input(random)
    const job = { kind: kind.name, queue: joinQueue(queue, sellerOf(payload)) }
    counts.addJob(workload, createdAt)
    for (const run of runs) {
      counts.addRun(workload, run)
      if (run.retryAt !== null) journal.push(retriedRow(id, run))
    }
    const options = { failures: MAX_FAILURES }
    jobs.push({ id, ...job, payload, created_at: isoText(createdAt), options })
    finished.push({ job_id: id, ...job, ...endRow(last) })
  }
  journal.sort((a, b) => String(a['at']).localeCompare(String(b['at'])))
  const { steps, rollups } = generatePastSteps(now - 60 * MINUTE, now)
  return { jobs, finished, journal, rollups: [...rollups, ...counts.rows(now)], steps }
}

interface Arrival {
  readonly workload: Workload
  readonly createdAt: number
}

function arrivals(now: number, random: Random): readonly Arrival[] {
  const all = WORKLOADS.flatMap((workload) =>
    Array.from({ length: workload.perMinute * 60 }, () => ({
      workload,
      createdAt: Math.floor(now - random.next() * 60 * MINUTE),
    })),
  )
  return all.toSorted((a, b) => a.createdAt - b.createdAt)
}

function retriedRow(id: string, { number, worker, retryAt, error, ...run }: PastRun): Row {
  return {
    job_id: id,
    at: isoText(run.endedAt),
    started_at: isoText(run.startedAt),
    due_at: retryAt === null ? null : isoText(retryAt),
    run: number,
    failures: number,
    outcome: 'retried',
    worker,
    error: errorRow(error),
  }
}

function endRow({ number, worker, startedAt, endedAt, error }: PastRun): Row {
  return {
    state: error === null ? 'completed' : 'dead',
    finished_at: isoText(endedAt),
    started_at: isoText(startedAt),
    prune_at: isoText(endedAt + 7 * 86_400_000),
    run: number,
    failures: error === null ? number - 1 : number,
    reason: error === null ? null : 'failed',
    worker,
    error: errorRow(error),
  }
}

function errorRow(error: Error | null): Row | null {
  if (error === null) return null
  const { name, message } = error
  const stack = `${name}: ${message}\n    at run (file:///shop/dist/jobs.js:41:17)`
  return { ...recordError(error), stack }
}

const isoText = (at: number): string => new Date(at).toISOString()
