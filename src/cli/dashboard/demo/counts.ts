import { fineBucketOf, increase, packHistogram } from '../../../core/time/duration-buckets.ts'
import type { PastRun } from './past-runs.ts'
import type { Workload } from './workloads.ts'

const MINUTE = 60_000

export type Row = Readonly<Record<string, unknown>>

/** What happened in a period. The histograms have fine buckets. */
export interface Sums {
  enqueued: number
  completed: number
  failed: number
  dead: number
  run_ms: number
  wait_ms: number
  readonly runTimes: number[]
  readonly waits: number[]
}

export function emptySums(): Sums {
  const none = { enqueued: 0, completed: 0, failed: 0, dead: 0, run_ms: 0, wait_ms: 0 }
  return { ...none, runTimes: [], waits: [] }
}

/** Counts the generated runs by minute, as clients count real ones. */
export interface Counts {
  addJob(workload: Workload, createdAt: number): void
  addRun(workload: Workload, run: PastRun): void
  /** None of them is later than `now`. */
  rows(now: number): readonly Row[]
}

export function createCounts(): Counts {
  const all = new Map<string, Sums>()

  function sumsOf({ queue, kind }: Workload, at: number): Sums {
    const key = JSON.stringify([Math.floor(at / MINUTE) * MINUTE, queue, kind.name])
    const sums = all.get(key) ?? emptySums()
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
      increase(sums.runTimes, fineBucketOf(endedAt - startedAt), 1)
      increase(sums.waits, fineBucketOf(startedAt - dueAt), 1)
    },
    rows: (now) =>
      [...all].map(([key, sums]) => {
        const [at, queue, kind]: [number, string, string] = JSON.parse(key)
        return rollupRow({ at: Math.min(at + MINUTE - 1, now), queue, kind }, sums)
      }),
  }
}

export function rollupRow(
  { at, ...names }: { at: number; queue: string; kind: string },
  { runTimes, waits, ...counts }: Sums,
): Row {
  const [ofRuns, ofWaits] = [packHistogram(runTimes), packHistogram(waits)]
  return {
    at: new Date(at).toISOString(),
    ...names,
    ...counts,
    run_times: ofRuns.coarse,
    waits: ofWaits.coarse,
    fine_run_times: ofRuns.fine || null,
    fine_waits: ofWaits.fine || null,
  }
}
