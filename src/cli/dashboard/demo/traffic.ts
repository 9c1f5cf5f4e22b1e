import { sum } from '../../../core/numbers.ts'
import { fineBucketOf, increase } from '../../../core/time/duration-buckets.ts'
import { emptySums } from './counts.ts'
import type { Sums } from './counts.ts'
import type { Workload } from './workloads.ts'

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const DAY = 24 * HOUR

/** A time in which a queue had more orders, more failures or longer waits than usual. */
interface Incident {
  /** Absent: all queues. */
  readonly queue?: string
  readonly agoMs: number
  readonly lengthMs: number
  readonly load?: number
  readonly failedShare?: number
  /** The max wait time at the peak. */
  readonly waitMs?: number
}

const INCIDENTS: readonly Incident[] = [
  { queue: 'media', agoMs: 4.5 * HOUR, lengthMs: HOUR, load: 3, waitMs: 3 * MINUTE },
  { queue: 'partners', agoMs: 15 * HOUR, lengthMs: 2 * HOUR, failedShare: 0.9 },
  { queue: 'mail', agoMs: 3.4 * DAY, lengthMs: 6 * HOUR, failedShare: 0.5, waitMs: 9 * MINUTE },
  { queue: 'billing', agoMs: 12 * DAY, lengthMs: 8 * HOUR, failedShare: 0.8 },
  { agoMs: 27 * DAY, lengthMs: 4 * DAY, load: 2.2, waitMs: 4 * MINUTE },
  { queue: 'default', agoMs: 58 * DAY, lengthMs: DAY, failedShare: 0.3, waitMs: 14 * MINUTE },
]

const USUAL_WAIT_MS = 120
// The waits of a period are represented by this many values.
const WAIT_SAMPLES = 20

export interface Period {
  readonly from: number
  readonly to: number
  /** When the demo starts. */
  readonly now: number
}

/** Invents what a kind did in a period. It is a function of the time, so that all ranges show the same events. */
export function simulateTraffic(
  workload: Workload,
  { from, to, now }: Period,
): [Sums, due: number] {
  const sums = emptySums()
  const usualShare = sum(workload.errors.map(({ share }) => share))
  let due = 0
  for (let start = from; start < to; start += HOUR) {
    const minutes = Math.min(to - start, HOUR) / MINUTE
    const at = start + (minutes * MINUTE) / 2
    const noise = (seed: number): number => noiseAt(at + workload.medianMs + seed)
    const { load, failedShare, waitMs } = incidentAt(workload, now - at)
    const perMinute = (workload.perMinute * load * demandAt(at, now)) / demandAt(now, now)
    const vary = (mean: number, seed: number): number =>
      Math.max(0, Math.round(mean + (noise(seed) - 0.5) * (3 * Math.sqrt(mean) + mean / 8)))
    const enqueued = vary(perMinute * minutes, 0)
    const failed = vary(enqueued * (usualShare + 2 * failedShare), 1)
    const dead = Math.min(failed, enqueued, Math.round((enqueued * failedShare ** 2) / 3))
    sums.enqueued += enqueued
    sums.completed += enqueued - dead
    sums.failed += failed
    sums.dead += dead
    addWaits(sums, enqueued - dead + failed, waitMs + USUAL_WAIT_MS * (0.5 + noise(2)))
    due = Math.max(due, Math.floor((perMinute * waitMs) / MINUTE + noise(3) ** 4 * (perMinute / 4)))
  }
  return [sums, due]
}

/** The shop is busiest in the afternoon and at weekends, and it grows. */
function demandAt(at: number, now: number): number {
  const daily = 1 - 0.5 * Math.cos((2 * Math.PI * (at - 3 * HOUR)) / DAY)
  const weekly = 1 + 0.12 * Math.cos((2 * Math.PI * (at - 3 * DAY)) / (7 * DAY))
  return daily * weekly * (1 - (now - at) / (300 * DAY))
}

/** An incident builds up and fades. */
function incidentAt(
  { queue }: Workload,
  agoMs: number,
): Required<Pick<Incident, 'load' | 'failedShare' | 'waitMs'>> {
  const incident = INCIDENTS.find(
    (each) =>
      (each.queue ?? queue) === queue && agoMs < each.agoMs && agoMs > each.agoMs - each.lengthMs,
  )
  if (incident === undefined) return { load: 1, failedShare: 0, waitMs: 0 }
  const { load = 1, failedShare = 0, waitMs = 0 } = incident
  const strength = Math.sin((Math.PI * (incident.agoMs - agoMs)) / incident.lengthMs)
  return {
    load: 1 + (load - 1) * strength,
    failedShare: failedShare * strength,
    waitMs: waitMs * strength ** 2,
  }
}

function addWaits(sums: Sums, runs: number, maxWaitMs: number): void {
  const runsBefore = (sample: number): number => Math.round((runs * sample) / WAIT_SAMPLES)
  for (let sample = 0; sample < WAIT_SAMPLES; sample += 1) {
    const waitMs = Math.round(2 + ((sample + 0.5) / WAIT_SAMPLES) ** 3 * maxWaitMs)
    const count = runsBefore(sample + 1) - runsBefore(sample)
    increase(sums.waits, fineBucketOf(waitMs), count)
    sums.wait_ms += count * waitMs
  }
}

/** From 0 to 1, and always the same for one time. */
function noiseAt(at: number): number {
  return Math.abs(Math.sin(at) * 10_000) % 1
}
