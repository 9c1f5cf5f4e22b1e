import { setTimeout as pause } from 'node:timers/promises'
import { runDetached } from '../../../core/async/run-detached.ts'
import { withTime } from '../../../core/time/timer-phase.ts'
import { createWarn } from '../../../core/warn.ts'
import { createExecutorOn } from '../../connections/executor.ts'
import type { Executor, ExecutorOptions } from '../../connections/executor.ts'
import { runnerOn } from '../../connections/runner.ts'
import { isOutage } from '../../connections/with-retries.ts'
import { withTimeout } from '../../drivers/deadline.ts'
import type { Notifier } from '../../notifier/notifier.ts'
import { relayInterval } from '../../notifier/relay.ts'
import { relayOnCitus } from '../../notifier/relay-statements.ts'
import type { SharedNotifier } from '../../notifier/shared-notifier.ts'
import { createFencedLane } from './fenced-lane.ts'
import { createHolderNotifier } from './holder-notifier.ts'
import { findHolder } from './holder.ts'
import type { Holder } from './holder.ts'
import { onShards } from './layout.ts'
import type { Layout } from './layout.ts'
import { createNodeBarrier } from './node-barrier.ts'
import { createNodes } from './nodes.ts'
import type { Nodes } from './nodes.ts'
import { throughCall } from './through-call.ts'

// The tables of a distributed namespace are shards on one node, the holder. It uses the same statements as any
// namespace.
// - `distribute.ts`, `later-migrations.ts` and `*-sql.ts` convert a namespace, and keep its functions up to date.
// - `layout.ts` renders statements with the names of the shards.
// - This file, `nodes.ts` and `holder.ts` build an executor whose lanes lead to the holder.
// - `fenced-lane.ts` begins each transaction with the fence, and follows moves.
// - `through-call.ts` forwards the statements of an application's transaction to the holder.
// - `routes.ts` lists the statements that need more, such as those that address an existing job.
// - `node-barrier.ts` implements the barrier without the coordinator.

export { createNodes }

export interface RoutedExecutor {
  /** Its lanes lead to the holder. Its `engine`, `unprepared` and `sharedSessions` are the coordinator's. */
  readonly executor: Executor
  readonly holder: Holder
}

/** `options` are those of `coordinator`. Closing the result closes neither that one nor the `nodes` of a fleet. */
export async function routeExecutor(
  coordinator: Executor,
  options: ExecutorOptions & { readonly nodes?: Nodes | undefined },
  layout: Layout,
): Promise<RoutedExecutor> {
  const { namespace, origin, unprepared, sharedSessions } = coordinator
  const nodes = options.nodes ?? createNodes(coordinator, options)
  const ownNodes = options.nodes === undefined ? nodes : undefined
  const holder = await findHolder(nodes, layout.anchorId).catch(async (error: unknown) => {
    await ownNodes?.close()
    throw error
  })
  const shards = onShards(namespace, layout)
  const clock = withTime(options.clock, holder.now)
  const scope = { clock, origin, namespace: shards }
  const createLane: ExecutorOptions['createLane'] = (find, withTurns, signal) =>
    createFencedLane(find, withTurns, {
      holder,
      scope,
      signal,
      coordinator: () => coordinator.lane('enqueue'),
    })
  const base = createExecutorOn(
    () => holder.node.database,
    { ...options, clock, createLane, deferNotify: undefined },
    'member',
  )
  const executor: Executor = {
    ...base,
    distribution: { shards, coordinator, isCoordinatorUp: () => isUp(coordinator) },
    barrier: createNodeBarrier({ nodes, clock }),
    errorMs: holder.errorMs,
    aheadMs: holder.aheadMs,
    unprepared,
    sharedSessions,
    get budget() {
      return base.budget
    },
    borrow(transaction) {
      transaction.onCallStart?.()
      return runnerOn(throughCall(transaction, shards), 'borrowed', scope)
    },
    async close() {
      await base.close()
      await Promise.all([...holder.visited].map(({ database }) => database.release(namespace)))
      await ownNodes?.close()
    },
  }
  return { executor, holder }
}

// Below the timeout of a scrape's read.
const PING_TIMEOUT_MS = 2_000

function isUp({ unprepared }: Executor): Promise<boolean> {
  const ping = unprepared.query({ name: 'nothing', text: 'select 1', values: [] })
  return withTimeout(PING_TIMEOUT_MS, ping, () => new Error('no response')).then(
    () => true,
    () => false,
  )
}

// Every listening client calls, because there is no lease.
const IDLE_INTERVAL_MS = { listen: 500, poll: 30_000 }

/** Adds the holder to the notifier of the `coordinator`. */
export function routeNotifier(
  { executor, holder }: RoutedExecutor,
  coordinator: SharedNotifier,
  wake: 'listen' | 'poll',
): SharedNotifier {
  const closed = new AbortController()
  const { signal } = closed
  const warn = createWarn(executor)
  let notifier: Notifier | undefined

  // A prepared transaction cannot notify, so it stores its hints. This also lets an idle client notice a move. A client
  // that polls only keeps the table small.
  async function relay(): Promise<void> {
    const { clock } = executor
    let lastHintsAt = -Infinity
    while (!signal.aborted) {
      try {
        const intervalMs = relayInterval(clock.elapsed() - lastHintsAt, IDLE_INTERVAL_MS[wake])
        await pause(intervalMs, undefined, { signal, ref: false })
        const lane = executor.lane('enqueue')
        const row = await relayOnCitus(lane, {
          client: '',
          lease_ms: null,
          is_needed: false,
        })
        if (wake === 'listen' && row?.has_hints === true) lastHintsAt = clock.elapsed()
      } catch (error) {
        lastHintsAt = -Infinity
        if (!signal.aborted && !isOutage(error))
          warn('deferred notifications could not be sent', { error: String(error) })
      }
    }
  }

  function get(): Notifier {
    if (notifier !== undefined) return notifier
    notifier = coordinator.get()
    if (wake === 'listen' && !signal.aborted)
      notifier = createHolderNotifier(notifier, holder, executor.namespace.channel)
    void runDetached(relay)
    return notifier
  }

  return {
    get,
    getWithRelay: get,
    get isCreated() {
      return notifier !== undefined
    },
    async close() {
      closed.abort()
      await Promise.all([notifier?.close(), coordinator.close()])
    },
  }
}
