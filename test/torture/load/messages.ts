/** Messages from the parent to its processes. */
export type Command =
  | { readonly what: 'go' }
  /** How many jobs per second from now on; null: as fast as they are done. */
  | { readonly what: 'rate'; readonly perSecond: number | null }
  /** How many jobs the workers have done so far. */
  | { readonly what: 'done'; readonly count: number }
  /** Requests a report on the time since the last one. */
  | { readonly what: 'report' }
  | { readonly what: 'stop' }

/** Messages from the processes to their parent. */
export type Message =
  | { readonly what: 'ready' }
  /** How many jobs were enqueued, or done, so far. */
  | { readonly what: 'count'; readonly count: number }
  | { readonly what: 'report'; readonly report: LoadReport }

/** What a worker process saw since its last report; milliseconds. */
export interface LoadReport {
  readonly claims: Percentiles
  /** From the call of enqueue to the call of the handler. */
  readonly starts: Percentiles
  /** CPU time of the process since its start. */
  readonly cpuMs: number
}

export interface Percentiles {
  readonly count: number
  readonly p50: number
  readonly p99: number
}

/** How often counts are reported. */
export const REPORT_INTERVAL_MS = 50

/** Passes each command of the parent to `take`, and exits with the parent. */
export function onCommand(take: (command: Command) => void): void {
  process.on('disconnect', () => process.exit())
  process.on('message', take)
}

export function sendToParent(message: Message): void {
  process.send?.(message)
}
