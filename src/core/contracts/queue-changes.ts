/** What an operator can change about a queue or a group, as JSON. Times are ISO 8601 strings. */
export interface QueueState {
  readonly pausedSince: string | null
  readonly pausedBy: string | null
  readonly pausedWhy: string | null
  readonly heldUntil: string | null
  /** The override. */
  readonly limits: object
  /** The reason for the override. */
  readonly limitsWhy: string | null
  readonly defaults: object
}

export type QueueChange =
  | { readonly type: 'pause' }
  | { readonly type: 'resume'; readonly keepHold: boolean }
  | { readonly type: 'limit'; readonly limits: object }
  | { readonly type: 'set'; readonly defaults: object }

export interface QueueChangeOptions {
  readonly by?: string | undefined
  readonly why?: string | undefined
  readonly group?: string
  /** The change is made only while the state has these values. */
  readonly seen?: { readonly [Name in keyof QueueState]?: unknown } | undefined
}

export interface QueueChangeResult {
  /** `conflict`: the state differs from `seen`, so nothing was changed. */
  readonly outcome: 'changed' | 'unchanged' | 'conflict'
  readonly before: QueueState
  readonly after: QueueState
}

/** The methods of `mill.queues` that write, with a condition and a result. */
export type ChangeQueue = (
  queue: string,
  change: QueueChange,
  options: QueueChangeOptions,
) => Promise<QueueChangeResult>
