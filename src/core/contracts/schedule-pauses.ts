import type { QueueState } from './queue-changes.ts'

export type PauseState = Pick<QueueState, 'pausedSince' | 'pausedBy' | 'pausedWhy'>

export interface PauseChange {
  readonly isPaused: boolean
  readonly by?: string | undefined
  readonly why?: string | undefined
  /** The change is made only while the state has this value. */
  readonly seen?: { readonly pausedSince?: unknown } | undefined
}

export interface PauseChangeResult {
  /** `conflict`: the state differs from `seen`, so nothing was changed. */
  readonly outcome: 'changed' | 'unchanged' | 'conflict'
  readonly before: PauseState
  readonly after: PauseState
}

/** `mill.schedules.pause` and `resume`, with a condition and a result. Throws `UnknownScheduleError`. */
export type SetSchedulePause = (name: string, change: PauseChange) => Promise<PauseChangeResult>
