import type { PendingWork } from '../../core/async/pending-work.ts'
import type { Queryable } from '../database.ts'
import { LANES } from './lane-traits.ts'
import type { LaneTraits } from './lane-traits.ts'
import type { Lane, OpenLane } from './lane.ts'
import { limitLockWait } from './lock-timeout.ts'
import { createMemberTurns } from './member-turns.ts'
import type { TakeTurn } from './member-turns.ts'
import type { Runner, RunnerOptions } from './runner.ts'

export interface NamespaceLane extends Lane, Queryable {}

/** Runs the statements of one namespace on the lane that `find` returns at the time. */
export function createNamespaceLane(find: () => OpenLane, scope: RunnerOptions): NamespaceLane {
  return {
    ready: () => find().ready(scope),
    query: (query) => find().query(scope, query),
    run: (statement, params) => find().run(scope, statement, params),
    transaction: (work) => find().transaction(scope, work),
  }
}

interface MemberLaneOptions extends Pick<RunnerOptions, 'clock'> {
  readonly traits: LaneTraits
  readonly timeoutMs: number
  /** Ends the waits for locks. */
  readonly signal: AbortSignal
  readonly calls: PendingWork
  /** Wraps each attempt. */
  readonly attempt: <T>(send: () => Promise<T>) => Promise<T>
}

const CALL_LOCK_WAIT_MS = 300_000
// The same as in `limitLockWait`.
const TRANSACTION_LOCK_WAIT_MS = 1_000

// They write leases that begin at the time of the call.
const STARTS_JOBS: ReadonlySet<string> = new Set(['enqueue_starting_job', 'enqueue_starting_jobs'])

/** A direct start was not sent, because it has waited for as long as a claim may. */
export class LateStartError extends Error {}

/** For a lane that other members use too. Its connection hardly waits for locks, so the member does. */
export function createMemberLane(lane: NamespaceLane, options: MemberLaneOptions): NamespaceLane {
  const { clock, traits, timeoutMs, signal, calls, attempt } = options
  const turns = createMemberTurns(clock, signal)
  const takeTurn: TakeTurn = (send, maxWaitMs) => calls.track(turns(() => attempt(send), maxWaitMs))
  const lockWaitMs = (): number =>
    traits.mayCommitLate === true
      ? CALL_LOCK_WAIT_MS
      : (traits.memberLockWaitMs ?? traits.lockTimeoutMs ?? traits.timeoutMs ?? timeoutMs)
  return {
    ready: () => attempt(lane.ready),
    query: (query) => takeTurn(() => lane.query(query), lockWaitMs),
    run(statement, params) {
      if (!STARTS_JOBS.has(statement.name))
        return takeTurn(() => lane.run(statement, params), lockWaitMs)
      const deadline = clock.elapsed() + LANES.claim.memberLockWaitMs
      return takeTurn(async () => {
        if (clock.elapsed() > deadline) throw new LateStartError()
        return lane.run(statement, params)
      }, lockWaitMs)
    },
    transaction(work) {
      // Once it has started, only the work of `withLockTimeout` can be repeated. Other work may have consumed its input.
      let maxWaitMs = lockWaitMs()
      const keepingTimeout = (runner: Runner): Runner => ({
        async run(statement, params) {
          if (statement.name !== limitLockWait.name) return runner.run(statement, params)
          maxWaitMs = TRANSACTION_LOCK_WAIT_MS
          return []
        },
      })
      return takeTurn(
        () =>
          lane.transaction((runner) => {
            maxWaitMs = 0
            return work(keepingTimeout(runner))
          }),
        () => maxWaitMs,
      )
    },
  }
}
