import type { Mill, Run, Worker } from 'millrace'
import type { Pool } from 'pg'
import type { Carry, Input, Trial, TrialKind } from './kinds.ts'
import type { RunFact, TrialLog } from './log.ts'

/** What the handlers of a trial share in one process. */
export interface Application {
  readonly trial: Trial
  readonly log: TrialLog
  readonly mill: Mill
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
  readonly options: Partial<Pick<Run, 'queue' | 'group' | 'deadline' | 'failureLimit'>>
  readonly run?: Run<TrialKind>
  readonly batch?: string
}

export interface Attempt extends Application, Work {
  emit(fact: RunFact): void
}

export type Query = (text: string, values?: unknown[]) => Promise<unknown>
