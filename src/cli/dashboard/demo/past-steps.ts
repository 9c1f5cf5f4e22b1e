import { increase, packHistogram } from '../../../core/time/duration-buckets.ts'
import { firstStepAt, RANGE_STEPS } from '../../../core/time/time-ranges.ts'
import { emptySums, rollupRow } from './counts.ts'
import type { Row, Sums } from './counts.ts'
import { simulateTraffic } from './traffic.ts'
import type { Period } from './traffic.ts'
import { LISTINGS, LISTINGS_BACKLOG, REPORT, REPORTS_BACKLOG, WORKLOADS } from './workloads.ts'

/** The 90 days of the charts. Summing them from rollups, as workers do, would keep the embedded database busy for long. */
export interface PastSteps {
  readonly steps: readonly Row[]
  /** For the steps that begin before the generated jobs and end after. */
  readonly rollups: readonly Row[]
}

const BACKLOGS = [
  { queue: 'reports', kind: REPORT.name, ...REPORTS_BACKLOG },
  { queue: LISTINGS.queue, kind: LISTINGS.kind.name, ...LISTINGS_BACKLOG },
]

/** From `jobsFrom` on, the counts come from the generated jobs. */
export function generatePastSteps(jobsFrom: number, now: number): PastSteps {
  const ranges = Object.values(RANGE_STEPS)
  const steps = ranges.flatMap((range) =>
    Array.from({ length: range.steps }, (_each, index) => {
      const from = firstStepAt(range, now) + index * range.everyMs
      const to = Math.min(from + range.everyMs, now)
      const key = { every_ms: range.everyMs, at: new Date(from).toISOString() }
      return [...totalsOf({ from, to, now })].map(({ sums, ...sample }) => ({
        ...key,
        ...sample,
        ...(to <= jobsFrom && summedColumns(sums)),
      }))
    }).flat(),
  )
  // Each length of a step is a multiple of the one before, so these periods do not overlap.
  const starts = ranges.map(({ everyMs }) => Math.floor(jobsFrom / everyMs) * everyMs)
  const rollups = starts.flatMap((from, index) =>
    WORKLOADS.map((workload) => {
      const [sums] = simulateTraffic(workload, { from, to: starts[index - 1] ?? jobsFrom, now })
      return rollupRow({ at: from, queue: workload.queue, kind: workload.kind.name }, sums)
    }),
  )
  return { steps, rollups }
}

interface Total {
  readonly queue: string
  readonly kind: string
  readonly sums: Sums
  due: number
}

/** Of each queue and kind, and of all of them, whose name is empty. */
function totalsOf(period: Period): Iterable<Total> {
  const totals = new Map<string, Total>()

  function add({ sums, due, ...names }: Total): void {
    for (const queue of ['', names.queue]) {
      for (const kind of ['', names.kind]) {
        const total = totals.get(`${queue} ${kind}`) ?? { queue, kind, sums: emptySums(), due: 0 }
        totals.set(`${queue} ${kind}`, total)
        total.due += due
        for (const name of ['enqueued', 'completed', 'failed', 'dead'] as const)
          total.sums[name] += sums[name]
        for (const [bucket, count = 0] of sums.waits.entries())
          increase(total.sums.waits, bucket, count)
      }
    }
  }

  for (const workload of WORKLOADS) {
    const [sums, due] = simulateTraffic(workload, period)
    add({ queue: workload.queue, kind: workload.kind.name, sums, due })
  }
  for (const { jobs, ageMs, ...names } of BACKLOGS)
    if (period.to > period.now - ageMs) add({ ...names, sums: emptySums(), due: jobs })
  return totals.values()
}

function summedColumns({ enqueued, completed, failed, dead, waits }: Sums): Row {
  const { coarse, fine } = packHistogram(waits)
  return { enqueued, completed, failed, dead, waits: coarse.join(','), fine_waits: fine || null }
}
