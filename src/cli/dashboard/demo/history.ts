import { ulid } from 'ulid'
import { createCounts } from './counts.ts'
import type { Dice } from './dice.ts'
import { inventRuns, MOST_FAILURES } from './past-runs.ts'
import type { PastRun } from './past-runs.ts'
import { WORK } from './work.ts'
import type { Work } from './work.ts'

/** Rows for the tables of Millrace: the jobs that ended within the last hour. */
export interface History {
  readonly jobs: readonly Row[]
  readonly finished: readonly Row[]
  readonly journal: readonly Row[]
  readonly rollups: readonly Row[]
}

type Row = Readonly<Record<string, unknown>>

const MINUTE = 60_000

/** Generates the jobs of the hour before `now`. Jobs that would not have ended by now are left out. */
export function inventHistory(now: number, dice: Dice): History {
  const jobs: Row[] = []
  const finished: Row[] = []
  const journal: Row[] = []
  const counts = createCounts()
  for (const { work, createdAt } of arrivals(now, dice)) {
    const runs = inventRuns(work, { createdAt, now, dice })
    const last = runs.at(-1)
    if (last === undefined || last.endedAt > now || last.retryAt !== null) continue
    const id = ulid(createdAt, dice.next)
    const { queue, kind, input } = work
    const job = { kind: kind.name, queue }
    counts.addJob(work, createdAt)
    for (const run of runs) {
      counts.addRun(work, run)
      if (run.retryAt !== null) journal.push(retriedRow(id, run))
    }
    const options = { failures: MOST_FAILURES }
    jobs.push({ id, ...job, payload: input(dice), created_at: text(createdAt), options })
    finished.push({ job_id: id, ...job, ...endRow(last) })
  }
  journal.sort((a, b) => String(a['at']).localeCompare(String(b['at'])))
  return { jobs, finished, journal, rollups: counts.rows(now) }
}

interface Arrival {
  readonly work: Work
  readonly createdAt: number
}

function arrivals(now: number, dice: Dice): readonly Arrival[] {
  const all = WORK.flatMap((work) =>
    Array.from({ length: work.perMinute * 60 }, () => ({
      work,
      createdAt: Math.floor(now - dice.next() * 60 * MINUTE),
    })),
  )
  return all.toSorted((a, b) => a.createdAt - b.createdAt)
}

function retriedRow(id: string, { number, worker, retryAt, error, ...run }: PastRun): Row {
  return {
    job_id: id,
    at: text(run.endedAt),
    started_at: text(run.startedAt),
    due_at: retryAt === null ? null : text(retryAt),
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
    finished_at: text(endedAt),
    started_at: text(startedAt),
    prune_at: text(endedAt + 7 * 86_400_000),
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
  return { name, message, code: null, stack, truncated: false }
}

const text = (at: number): string => new Date(at).toISOString()
