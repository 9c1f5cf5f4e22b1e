import type { StoredQueue } from '../../core/stored-queue.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { LimitReport } from './limits/limit-waits.ts'

/**
 * Claims due jobs, as many as there are free slots, with one statement. Between claims it remembers
 * where the next scan starts, which queue and which priorities have their turn, and which claims
 * got no response.
 */
export interface Claimer {
  /** `only`: the other queues are known to have no due jobs. */
  claim(only?: ReadonlySet<StoredQueue>): Promise<Claim>
  /** Returns the jobs of claims whose responses were lost, and applies changed limits. Each claim does that first. */
  catchUp(): Promise<void>
  /** When the next job is due, in milliseconds since the epoch; null if there is none. */
  nextDue(): Promise<number | null>
  /**
   * Makes the next scan start from the beginning, if that is fast. Then no separate rescan is
   * needed.
   */
  scanFromStart(): void
  /**
   * Searches for due jobs before the scan positions, on another connection, and moves the positions back to
   * them. Returns whether there were any.
   */
  rescan(): Promise<boolean>
  /** Notifications may have been missed, so the next rescan need not wait. */
  requestRescan(): void
  /** How many milliseconds are left until the next rescan is allowed. */
  untilRescan(): number
  /**
   * The queue or group has a job that is due then. The next scan starts before that job. `isLeft`: a replica is expected
   * to take it, so a claimer that searches probes for it only if `nextDue` still finds it.
   */
  markQueueDue(queue: StoredQueue, due: number, isLeft?: boolean): void
  /** It probes only the queues that it has found to have due jobs. */
  readonly isSearching: boolean
}

export interface Claim {
  readonly jobs: readonly ClaimedRow[]
  /** There may be more due jobs: the claim was full, or did not request all of them. */
  readonly hasMore: boolean
  /** The cap of a kind or a queue may have kept it from taking more. */
  readonly isCapped?: boolean
  /** Only if the claim ended before a job that needs a free slot: how many jobs it had prefetched. */
  readonly truncatedAfter?: number
  /** The jobs were claimed within the limits of their queue. */
  readonly isLimited?: boolean
  /** The state of those limits after the claim. */
  readonly reports?: readonly LimitReport[]
  /** Only if that queue allows prefetching: how long the server took, including the wait for its lock. */
  readonly serverMs?: number
  /** They have to be dispatched before the next claim is planned. */
  readonly isImmediate?: boolean
}

/** A claimer that sends the statements itself. */
export interface ProbingClaimer extends Claimer {
  startSearching(): void
  /** Whether it knows of a queue with due jobs that has room within its fair share now. */
  hasRoomForBacklog(): boolean
  /** Whether one of these queues or groups has a due job, whatever its limits allow. */
  hasDueJobs(names: readonly StoredQueue[]): Promise<boolean>
}
