import type { CountResponse, PercentilesResponse, PolledResponse, Time } from './values.ts'

export interface ChartStepResponse {
  readonly enqueued: number
  /** Runs that completed. */
  readonly completed: number
  /** Runs that failed, whether or not the job is retried. */
  readonly failed: number
  /** Jobs that died. */
  readonly dead: number
  /** Of the jobs that started in this step; null if none did. */
  readonly waitMs: PercentilesResponse | null
  /** Of the runs that ended in this step. Only for the last hour, and absent if none ended. */
  readonly runMs?: PercentilesResponse
  /** The highest count of due jobs; null if it is unknown, as when no worker ran. */
  readonly backlog: CountResponse | null
}

/** `GET api/charts` */
export interface ChartsResponse extends PolledResponse {
  /** When the first step begins. */
  readonly from: Time
  readonly everyMs: number
  /** Oldest first. The last one is in progress. */
  readonly steps: readonly ChartStepResponse[]
}

/** `GET api/charts/kinds` */
export interface ChartKindsResponse extends PolledResponse {
  readonly kinds: readonly { readonly queue: string; readonly kind: string }[]
}
