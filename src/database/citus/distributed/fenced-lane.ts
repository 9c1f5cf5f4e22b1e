// Every statement on the holder begins with the fence, `enter()`. It takes the lock that a move waits for, and fails if
// the shards have left. Without it a write could go to shards that were already copied.
import { clientError, DatabaseError } from '../../../errors.ts'
import type { OpenLane } from '../../connections/lane.ts'
import type { NamespaceLane } from '../../connections/namespace-lane.ts'
import type { Runner, RunnerOptions } from '../../connections/runner.ts'
import { isLockTimeout, withRetries } from '../../connections/with-retries.ts'
import type { Queryable } from '../../database.ts'
import { LOCK_NOT_AVAILABLE } from '../../drivers/errors/sqlstates.ts'
import { bind, render, unlistedStatement } from '../../statement.ts'
import type { Holder } from './holder.ts'
import { guardOf, ON_COORDINATOR } from './routes.ts'

const enter = unlistedStatement('enter', 'select from millrace.enter()')
const isUnmoved = unlistedStatement<Record<string, never>, { is_unmoved: boolean }>(
  'is_unmoved',
  'select millrace.is_unmoved() as is_unmoved',
)
const NO_FENCE = 'set local citus.enable_manual_changes_to_shards = on'

/** They are idempotent, so they may pass a move that waits for its lock, and check afterwards that it still does. */
const PASSES_MOVE: ReadonlySet<string> = new Set([
  // Leases must not expire meanwhile.
  'renew_leases',
  'held_leases',
  'extend_lease',
  'renew_locks',
  'held_locks',
  'keep_consumer',
  'look_at_consumer',
  // Those of claimed jobs are renewed only after the barrier.
  'read_commits',
  'save_commits',
  // The transaction that the move waits for may need these.
  'read_queues',
  'list_kinds',
  'database_identity',
])

// Also: moved, a deadlock with the move, and a lock timeout that PostgreSQL reports as a cancel.
const BLOCKED: ReadonlySet<string | null> = new Set([LOCK_NOT_AVAILABLE, '55M01', '40P01', '57014'])
const MAX_REDIRECTS = 3
// By default Citus recovers a prepared transaction within a minute.
const GUARD_TIMEOUT_MS = 90_000

interface FenceOptions {
  readonly holder: Holder
  /** Its namespace has the names of the shards. */
  readonly scope: RunnerOptions
  readonly coordinator: () => Runner
  readonly signal: AbortSignal
}

export function createFencedLane(
  find: () => OpenLane,
  withTurns: (lane: NamespaceLane) => NamespaceLane,
  { holder, scope, coordinator, signal }: FenceOptions,
): NamespaceLane {
  const { clock, namespace: shards } = scope
  const fence = render(enter, shards)
  const [fenced, unfenced] = [withPrelude(scope, fence), withPrelude(scope, NO_FENCE)]
  const guarded = { ...scope, decorate: withGuards }

  function withGuards(transaction: Queryable): Queryable {
    return {
      async query(query) {
        const guard = guardOf(query, shards)
        if (guard !== undefined) await transaction.query(guard)
        return transaction.query(query)
      },
    }
  }

  /** Repeats `send` on the new holder if nothing has run. A drained node may fail in any way, or be gone. */
  async function follow<T>(
    send: (lane: OpenLane) => Promise<T>,
    hasStarted = (): boolean => false,
  ): Promise<T> {
    for (let redirects = 0; ; redirects += 1) {
      const { node } = holder
      const { address } = node
      try {
        return await send(find())
      } catch (error) {
        if (hasStarted() || !isBeforeStatement(error)) throw error
        if (!isLockTimeout(error) && holder.node === node)
          await holder.relocate().catch(() => undefined)
        if ((holder.node !== node || node.address !== address) && redirects < MAX_REDIRECTS)
          continue
        if (!BLOCKED.has(error.sqlstate)) throw error
        holder.onFence(true)
        throw movingError(shards.schema, error)
      }
    }
  }

  function passed<T>(result: T): T {
    holder.onFence(false)
    return result
  }

  const direct: NamespaceLane = {
    ready: () => follow((lane) => lane.ready()),
    query: (query) => follow((lane) => lane.query(scope, { ...query, prelude: fence })),
    run: (statement, params) => follow((lane) => lane.run(fenced, statement, params)).then(passed),
    transaction(work) {
      let hasStarted = false
      const start = async (runner: Runner): ReturnType<typeof work> => {
        passed(await runner.run(enter, {}))
        hasStarted = true
        return work(runner)
      }
      return follow(
        (lane) => lane.transaction(guarded, start),
        () => hasStarted,
      )
    },
  }

  const runValidated: Runner['run'] = (statement, params) =>
    direct.run(statement, params).catch(async (error: unknown) => {
      const lane = find()
      const isValid = async (): Promise<boolean> =>
        (await lane.run(scope, isUnmoved, {}))[0]?.is_unmoved === true
      if (!isLockTimeout(error) || !(await isValid())) throw error
      const rows = await lane.run(unfenced, statement, params)
      if (!(await isValid())) throw error
      return rows
    })

  const calls = withTurns(direct)
  // They must not queue behind calls that wait for the move.
  const validated = withTurns({ ...direct, run: runValidated })
  return {
    ...calls,
    async run(statement, params) {
      if (PASSES_MOVE.has(statement.name)) return validated.run(statement, params)
      if (ON_COORDINATOR.has(statement.name)) return coordinator().run(statement, params)
      if (guardOf(bind(statement, { now: null, ...params }, shards), shards) === undefined)
        return calls.run(statement, params)
      // Retried outside the queue, so that calls for other jobs do not wait for this one.
      return withRetries(
        { clock, signal, timeoutMs: GUARD_TIMEOUT_MS, isTransient: isLockTimeout },
        () => calls.transaction((runner) => runner.run(statement, params)),
      )
    },
  }
}

function withPrelude(scope: RunnerOptions, prelude: string): RunnerOptions {
  return {
    ...scope,
    decorate: (session) => ({ query: (query) => session.query({ ...query, prelude }) }),
  }
}

// A prelude is sent with `begin`.
function isBeforeStatement(error: unknown): error is DatabaseError {
  if (!(error instanceof DatabaseError) || error.outcomeUnknown) return false
  return error.unsent || error.statement === 'begin' || error.statement === enter.name
}

/** A lock timeout, so that each lane waits as long as it does for any lock. */
function movingError(schema: string, cause: DatabaseError): DatabaseError {
  return clientError(
    `schema "${schema}" is locked, or Citus is moving it to another node. Try again. If this lasts, run: npx --no-install millrace doctor`,
    { sqlstate: LOCK_NOT_AVAILABLE, statement: enter.name, retryable: true, cause },
  )
}
