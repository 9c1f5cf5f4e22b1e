import type { Delivery, Mill, Run, Worker } from 'millrace'
import type { Pool } from 'pg'
import type { Carry, Input, Trial, TrialKind } from './kinds.ts'
import type { RunFact, TrialLog } from './log.ts'
import type { Member } from './members.ts'

/** What the handlers of a trial share in one process. */
export interface Application {
  readonly trial: Trial
  readonly log: TrialLog
  readonly member: Member
  /** A process can start while the member's server is down. */
  readonly mill: Mill | Promise<Mill>
  readonly worker: Worker
  readonly pool: Pool
  /** Resolves when the worker has shut down. The process lives a little longer. */
  readonly stopped: Promise<unknown>
}

/** A run, a delivery or a claimed job, so that one handler serves them all. */
export interface Work {
  readonly id: string
  readonly number: number
  readonly input: Input
  readonly signal: AbortSignal
  readonly state: { carry: Carry }
  /** What the handler can see of its job's options. */
  readonly options: Partial<Pick<Run, 'queue' | 'group' | 'deadline' | 'failures' | 'failureLimit'>>
  readonly run?: Run<TrialKind>
  readonly delivery?: Delivery
  readonly batch?: string
}

export interface RunningApplication extends Application {
  /** Aborts just before the worker begins to shut down. */
  readonly shutdown: AbortSignal
}

export interface Attempt extends RunningApplication, Work {
  /** The result of `run.patched`, if the code of this run calls it. */
  readonly patch: Promise<boolean> | undefined
  emit(fact: RunFact): void
}

export type Query = (text: string, values?: unknown[]) => Promise<unknown>

/** For a loop that continues after an error. Only members that must not notice an outage log it. */
export function logFailure(
  { member, log }: Application,
  call: 'claim' | 'consume',
  error: unknown,
): void {
  if (member.loses === undefined || member.loses === 'everything') return
  log.emit({ what: 'call-failed', call, error: String(error) })
}
