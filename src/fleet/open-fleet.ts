import { setMaxListeners } from 'node:events'
import { rejectClosed, throwClosed } from '../core/async/closed.ts'
import { closeInOrder, pendingShutdowns } from '../core/async/closing.ts'
import { runDetached } from '../core/async/run-detached.ts'
import { untilAborted, wait } from '../core/async/wait.ts'
import { FLEET_CONTEXT } from '../core/contracts/fleet-context.ts'
import type { FleetContext } from '../core/contracts/fleet-context.ts'
import type { Origin } from '../core/contracts/telemetry.ts'
import { withoutPassword } from '../core/passwords.ts'
import type { Clock } from '../core/time/clock.ts'
import { allowMistakes, createWarn } from '../core/warn.ts'
import { createTiming } from '../database/start.ts'
import { ClosedError, InvalidOptionError } from '../errors.ts'
import type { Mill } from '../mill.ts'
import { openSettings } from '../open-options.ts'
import { logNotices } from '../telemetry/logger.ts'
import { createFleetWorker } from './fleet-worker.ts'
import type { FleetWorker } from './fleet-worker.ts'
import type { Fleet, FleetOptions } from './fleet.ts'
import { createMemberClients } from './member-clients.ts'
import { partitionSets, resolveMembers } from './members.ts'
import { partitionFor } from './partitions.ts'

// A fleet has an ordinary client for each member. `members.ts` checks the list, this file refreshes it, and
// `member-clients.ts` opens, retries and closes the clients.
// - `database/transaction-guard.ts` rejects a transaction of another database.
// - `fleet-worker.ts` starts a worker for each member. They share slots and caps through
//   `worker/claim/capacity/slot-pool.ts`.
// - The scrape and the dashboard's list read members through the cache in `metrics/member-reader.ts`. Commands use
//   `cli/fleet/visit-members.ts`. Both limit the concurrency for each database.

const REFRESH_INTERVAL_MS = 30_000
const LOOKUP_INTERVAL_MS = 1_000
const CALLBACK_RETRY_MS = 5_000

/**
 * Opens many installations of Millrace as one, such as a schema for each tenant. Members in the same
 * database share their connections. A member connects at its first use, so a server that is down
 * does not make this call fail.
 *
 * Throws `InvalidOptionError` for an invalid option or list, and whatever `members` throws.
 *
 * @example
 * ```ts
 * import { openFleet } from 'millrace'
 *
 * await using fleet = await openFleet({
 *   members: {
 *     acme: { database: { env: 'EU_URL' }, schema: 'acme' },
 *     globex: { database: { env: 'US_URL' }, schema: 'globex' },
 *   },
 * })
 * const acme = await fleet.get('acme')
 * await acme.enqueue(welcome, { userId: 'ada' })
 * ```
 */
export function openFleet(options: FleetOptions): Promise<Fleet> {
  return runDetached(createFleet, options)
}

export async function createFleet(options: FleetOptions, manualClock?: Clock): Promise<Fleet> {
  const first = await resolveMembers(options, manualClock?.after)
  const { members, ...shared } = options
  const { clock, databaseClock } = createTiming(manualClock)
  const origin: Origin = { schema: '', prefix: '' }
  const { logger, allow } = openSettings(shared, false)
  allowMistakes(origin, allow)
  const stopLogging = logger === false ? undefined : logNotices(origin, logger)
  const warn = createWarn({ origin, clock })
  const clients = createMemberClients({ options: shared, manualClock, clock, origin })
  const workers = new Set<FleetWorker>()
  const stopping = new AbortController()
  const { signal } = stopping
  // The `onOpen` callback of every member may wait for a retry.
  setMaxListeners(0, signal)
  let updated = clients.update(first)
  let sets = partitionSets(first)
  let lastRead: Promise<unknown> = Promise.resolve()
  let nextRead: Promise<void> | undefined
  let nextLookup: Promise<void> | undefined
  let lookedUpAt = Number.NEGATIVE_INFINITY
  let cancelTimeout: (() => void) | undefined
  const after: Clock['after'] = (ms, callback) => (cancelTimeout = clock.after(ms, callback))
  let cancelRefresh = clock.after(REFRESH_INTERVAL_MS, refreshOnTimer)
  let closing: Promise<void> | undefined

  /** A read in progress may predate the caller's change, so callers share the one after it. */
  function read(): Promise<void> {
    // Detached, because `members` must not see the tenant or transaction of one request.
    nextRead ??= lastRead.then(() => runDetached(readNow))
    lastRead = nextRead.catch(() => undefined)
    return nextRead
  }

  async function readNow(): Promise<void> {
    nextRead = undefined
    if (signal.aborted) return rejectClosed('this fleet')
    const reading = resolveMembers(options, after, (name) => clients.find(name)?.member)
    const found = await untilAborted(signal, reading)
    if (signal.aborted) return
    updated = clients.update(found)
    sets = partitionSets(found)
  }

  function refreshOnTimer(): void {
    cancelRefresh = clock.after(REFRESH_INTERVAL_MS, refreshOnTimer)
    read().catch((error: unknown) => {
      if (signal.aborted) return
      warn('the members of the fleet could not be read; the last list stays', {
        error: withoutPassword(String(error)),
      })
      void clients.retry()
    })
  }

  // It waits for the interval instead of rejecting, or a tenant that was just created would be unknown.
  function lookUp(): Promise<void> {
    const delayMs = Math.max(0, lookedUpAt + LOOKUP_INTERVAL_MS - clock.elapsed())
    nextLookup ??= wait(clock, delayMs, signal).then(() => {
      nextLookup = undefined
      lookedUpAt = clock.elapsed()
      return read()
    })
    return nextLookup
  }

  async function get(name: string | undefined): Promise<Mill> {
    if (typeof name !== 'string')
      throw new InvalidOptionError(
        'member',
        name === undefined ? name : typeof name,
        'expected the name of a member, as a string. run.member is set only in a fleet.',
      )
    const removed = clients.removedClientOfRun(name)
    if (removed !== undefined) return removed
    if (clients.databaseOf(name) === undefined && typeof members === 'function') await lookUp()
    const opened = runDetached(clients.open, name)
    if (opened === undefined) {
      if (signal.aborted) return rejectClosed('this fleet')
      throw new InvalidOptionError(
        'member',
        name,
        'the fleet has no such member. See fleet.list().',
      )
    }
    // Undefined: it was removed, or its address changed, while it opened.
    return (await opened) ?? get(name)
  }

  function onOpen(callback: Parameters<Fleet['onOpen']>[0]): void {
    if (typeof callback !== 'function')
      throw new InvalidOptionError('onOpen()', typeof callback, 'pass async (mill, name) => { … }.')
    if (signal.aborted) throwClosed('this fleet')
    async function call(name: string, mill: Mill): Promise<void> {
      const isOpen = (): boolean => !signal.aborted && clients.find(name)?.client === mill
      // Not before the other watchers have seen the client, which the callback could close.
      await Promise.resolve()
      while (isOpen()) {
        try {
          return void (await callback(mill, name))
        } catch (error) {
          if (!isOpen()) return
          const message = `the onOpen callback failed for member ${JSON.stringify(name)}, and will be called again`
          warn(message, { member: name, error: withoutPassword(String(error)) })
          await wait(clock, CALLBACK_RETRY_MS, signal)
        }
      }
    }
    runDetached(clients.watch, (name, mill) => void runDetached(call, name, mill))
  }

  async function closeNow(): Promise<void> {
    stopping.abort(new ClosedError('this fleet'))
    cancelRefresh()
    cancelTimeout?.()
    try {
      // Workers first, because their handlers may still call `get`.
      await closeInOrder([
        () => [...workers].map((worker) => worker[Symbol.asyncDispose]()),
        () => [clients.update({ members: [], invalid: new Map() })],
      ])
    } finally {
      databaseClock?.close()
      stopLogging?.()
    }
  }

  const close = (): Promise<void> => (closing ??= pendingShutdowns.track(closeNow()))
  const { list, watch, databaseOf } = clients
  const fleet: Fleet = {
    get,
    for: async (key) => get(partitionFor(sets, key)),
    onOpen,
    list,
    refresh: () => read().then(() => (clients.isRemovingRun() ? undefined : updated)),
    worker(workerOptions = {}) {
      if (signal.aborted) throwClosed('this fleet')
      const onStopped = (): void => void workers.delete(worker)
      const worker: FleetWorker = createFleetWorker({
        options: workerOptions,
        onStopped,
        watch,
        list,
        clock,
        origin,
      })
      workers.add(worker)
      if (signal.aborted) void worker.stop()
      return worker
    },
    close,
    [Symbol.asyncDispose]: close,
  }
  const context: FleetContext = { clock, origin, databaseOf }
  return Object.defineProperty(fleet, FLEET_CONTEXT, { value: context })
}
