import type { Client } from 'pg'
import type { ManualClock } from '../../../../src/core/time/manual-clock.ts'
import type { Mill } from '../../../../src/index.ts'
import type { Recorder } from './recorder.ts'

/**
 * Each uses the public API so that Millrace sends certain statements. Its workers stop with the client. `backlog.ts` has
 * rows of the same kinds and queues, so that a condition on these alone does not hide a scan.
 */
export type Scenarios = Readonly<Record<string, (stage: ScenarioContext) => Promise<void>>>

export interface ScenarioContext {
  readonly mill: Mill
  readonly clock: ManualClock
  readonly recorder: Pick<Recorder, 'borrow' | 'idle' | 'loseResponse'>
  /** A connection of the application. */
  readonly application: Client
  /** Moves the clock, and waits for the statements that this causes. */
  readonly advance: (ms: number) => Promise<void>
  /** Moves the clock second by second until the condition holds. */
  readonly until: (isDone: () => boolean | Promise<boolean>) => Promise<void>
  /** The same until a call has settled, which may wait before it retries. */
  readonly settled: <T>(call: Promise<T>) => Promise<T>
  /** The same until no job is pending or running. */
  readonly drained: () => Promise<void>
}
