import type { Random } from './random.ts'
import { simulateError, runTime } from './workloads.ts'
import type { Workload } from './workloads.ts'

/** A generated run. */
export interface PastRun {
  readonly number: number
  readonly worker: string
  readonly dueAt: number
  readonly startedAt: number
  readonly endedAt: number
  readonly error: Error | null
  /** Null: the job ended with this run. */
  readonly retryAt: number | null
}

export const MAX_FAILURES = 4

const MINUTE = 60_000
const WORKERS = ['app-1:3977:k2v8', 'app-2:4180:q9m1', 'app-3:4121:x7d4'] as const
const FIRST_RETRY_DELAY_MS = 20_000

/** The runs of a job, up to its end or to `now`. */
export function generateRuns(
  workload: Workload,
  { createdAt, now, random }: { createdAt: number; now: number; random: Random },
): readonly PastRun[] {
  const runs: PastRun[] = []
  for (let dueAt = createdAt; dueAt < now;) {
    const number = runs.length + 1
    const startedAt = dueAt + 2 + random.next() ** 3 * 120
    const endedAt = startedAt + runTime(workload, random)
    const error = simulateError(workload, (now - startedAt) / MINUTE, random) ?? null
    const isLast = error === null || number === MAX_FAILURES
    const retryAt = isLast ? null : endedAt + FIRST_RETRY_DELAY_MS * 2 ** (number - 1)
    const worker = random.pick(WORKERS)
    runs.push({ number, worker, dueAt, startedAt, endedAt, error, retryAt })
    if (retryAt === null) break
    dueAt = retryAt
  }
  return runs
}
