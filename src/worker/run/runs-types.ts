import type { StoredQueue } from '../../core/stored-queue.ts'
import type { JobTracing } from '../../core/contracts/tracing.ts'
import type { WakeHint } from '../../database/notifier/hint.ts'
import type { Warnings } from '../warnings.ts'
import type { Prefetch } from '../claim/capacity/prefetch.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { Settler } from '../settle/settler.ts'
import type { ActiveRun } from './active-run.ts'
import type { RunServices } from './run-internals.ts'
import type { LeaseRenewal } from '../lease/lease-renewal.ts'
import type { CancelWatcher } from '../lease/cancel-watcher.ts'
import type { Backpressure } from './backpressure.ts'
import type { Wakeup } from '../claim/loop/wakeup.ts'
import type { WorkerSetup } from '../options.ts'
import type { TrackedRuns } from '../lease/tracked-runs.ts'
import type { SharedSlots } from '../claim/capacity/shared-slots.ts'
import type { Slots } from '../claim/capacity/slots.ts'
import type { StallReports } from './stall-reports.ts'
import type { WorkerLimits } from '../claim/limits/worker-limits.ts'
import type { Batches } from '../batch/batches.ts'
import type { Shared } from '../worker-context.ts'

/**
 * Runs the handlers. A claimed job starts as soon as there is a slot; until then it waits in
 * this process. When its handler has ended, the outcome goes to `settle/` and the slot to the
 * next job. A run is one object from its claim to its record, because thousands exist at a
 * time: see ADR 0016.
 */
export interface Runs {
  /**
   * Takes claimed jobs in the order in which they should start. The caller has taken their slots.
   * Jobs that cannot run here are put back. `isLimited`: they were claimed within the limits of their queue.
   */
  dispatch(rows: readonly ClaimedRow[], isLimited: boolean): void
  onHint(hint: WakeHint): void
  /** For each kind with a batch handler. */
  readonly batchesByKind: ReadonlyMap<string, Batches>
  /**
   * Puts back those waiting jobs for which this is true, for example because their
   * queue was paused.
   */
  putBack(matches: (run: Pick<ActiveRun, 'queue' | 'isLimited' | 'row'>) => boolean): void
  /** To be called when the worker has another concurrency. */
  resize(): void
  /** To be called when a fleet has given it more slots. */
  startWaiting(): void
  /** To be called when it has other queues or caps. `undispatched`: the queues of other jobs that have a slot. */
  changeQueues(undispatched: readonly StoredQueue[]): void
  /** Starts the batches that wait for more jobs. */
  startBatches(): void
  readonly startedCount: number
  /** Whether all runs that have ended are recorded, and no job is being put back. */
  readonly isWritten: boolean
  /**
   * To be called when the worker stops. Puts back waiting jobs, and signals the running ones.
   */
  windDown(): void
  /** Puts back the running jobs, even if their handlers do not end. */
  releaseAll(): void
  /** The runs whose handlers are running. */
  readonly active: readonly ActiveRun[]
  /** Resolves when no handler runs and all outcomes are written. */
  ended(): Promise<void>
}

export interface RunsOptions extends Shared<'worker' | 'executor'> {
  readonly setup: WorkerSetup
  readonly services: RunServices
  readonly slots: Slots
  /** Only for a member of a fleet. */
  readonly sharedSlots: SharedSlots | undefined
  readonly wakeup: Pick<Wakeup, 'slotFreed' | 'wake'>
  readonly prefetch: Pick<Prefetch, 'rate'>
  readonly tracked: TrackedRuns
  readonly leases: Pick<LeaseRenewal, 'onRunAdded'>
  readonly cancels: Pick<CancelWatcher, 'onRunAdded'>
  readonly backpressure: Backpressure
  readonly settler: Settler
  /** Called for each run whose outcome is stored. */
  readonly onRecorded: (run: ActiveRun) => void
  /** A run of this kind completed in a transaction of its own. */
  readonly onCompleted: (kind: string) => void
  readonly stallReports: Pick<StallReports, 'report' | 'lost'>
  readonly limits: WorkerLimits
  /** Whether no job of the queue or group may start here: it is paused, or its hold is being stored. */
  readonly isPaused: (queue: StoredQueue) => boolean
  readonly isListening: () => boolean
  readonly warn: Warnings['of']
  readonly isStepped: boolean
  readonly tracing: JobTracing | undefined
}
