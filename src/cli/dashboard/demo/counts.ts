import type { PastRun } from './past-runs.ts'
import type { Workload } from './workloads.ts'

const MINUTE = 60_000

// The buckets of the table `rollups`, in milliseconds.
const BUCKET_BOUNDS_MS = [
  5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 5_000, 10_000, 30_000, 60_000, 300_000, 900_000,
  3_600_000,
]

interface Sums {
  enqueued: number
  completed: number
  failed: number
  dead: number
  run_ms: number
  wait_ms: number
  readonly run_times: number[]
  readonly waits: number[]
}

/** Counts the generated runs by minute, as clients count real ones. */
export interface Counts {
  addJob(workload: Workload, createdAt: number): void
  addRun(workload: Workload, run: PastRun): void
  /** None of them is later than `now`. */
  rows(now: number): readonly Readonly<Record<string, unknown>>[]
}

export function createCounts(): Counts {
  const all = new Map<string, Sums>()

  function sumsOf({ queue, kind }: Workload, at: number): Sums {
    const key = JSON.stringify([Math.floor(at / MINUTE) * MINUTE, queue, kind.name])
    const known = all.get(key)
    if (known !== undefined) return known
    const none = { enqueued: 0, completed: 0, failed: 0, dead: 0, run_ms: 0, wait_ms: 0 }
    const sums = { ...none, run_times: zeros(), waits: zeros() }
    all.set(key, sums)
    return sums
  }

  return {
    addJob(workload, createdAt) {
      sumsOf(workload, createdAt).enqueued += 1
    },
    addRun(workload, { error, retryAt, dueAt, startedAt, endedAt }) {
      const sums = sumsOf(workload, endedAt)
      sums[error === null ? 'completed' : 'failed'] += 1
      if (error !== null && retryAt === null) sums.dead += 1
      sums.run_ms += Math.round(endedAt - startedAt)
      sums.wait_ms += Math.round(startedAt - dueAt)
      addTo(sums.run_times, endedAt - startedAt)
      addTo(sums.waits, startedAt - dueAt)
    },
    rows: (now) =>
      [...all].map(([key, sums]) => {
        const [at, queue, kind]: [number, string, string] = JSON.parse(key)
        const countedAt = new Date(Math.min(at + MINUTE - 1, now)).toISOString()
        return { at: countedAt, queue, kind, ...sums }
      }),
  }
}

const zeros = (): number[] => Array.from({ length: BUCKET_BOUNDS_MS.length + 1 }, () => 0)

function addTo(histogram: number[], milliseconds: number): void {
  const found = BUCKET_BOUNDS_MS.findIndex((bound) => milliseconds <= bound)
  const bucket = found === -1 ? BUCKET_BOUNDS_MS.length : found
  histogram[bucket] = (histogram[bucket] ?? 0) + 1
}
