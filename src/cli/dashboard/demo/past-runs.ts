import type { Dice } from './dice.ts'
import { faultOf, runTime } from './work.ts'
import type { Work } from './work.ts'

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

export const MOST_FAILURES = 4

const MINUTE = 60_000
const WORKERS = ['app-1:3977:k2v8', 'app-2:4180:q9m1', 'app-3:4121:x7d4'] as const
const FIRST_RETRY = 20_000

/** The runs of a job, up to its end or to `now`. */
export function inventRuns(
  work: Work,
  { createdAt, now, dice }: { createdAt: number; now: number; dice: Dice },
): readonly PastRun[] {
  const runs: PastRun[] = []
  for (let dueAt = createdAt; dueAt < now;) {
    const number = runs.length + 1
    const startedAt = dueAt + 2 + dice.next() ** 3 * 120
    const endedAt = startedAt + runTime(work, dice)
    const error = faultOf(work, (now - startedAt) / MINUTE, dice) ?? null
    const isLast = error === null || number === MOST_FAILURES
    const retryAt = isLast ? null : endedAt + FIRST_RETRY * 2 ** (number - 1)
    const worker = dice.pick(WORKERS)
    runs.push({ number, worker, dueAt, startedAt, endedAt, error, retryAt })
    if (retryAt === null) break
    dueAt = retryAt
  }
  return runs
}
