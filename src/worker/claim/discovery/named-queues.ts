import { toArrayLiteral } from '../../../core/array-literal.ts'
import { storedText } from '../../../core/stored-queue.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Clock } from '../../../core/time/clock.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import type { QueueSettings } from '../../../queues/queue-settings.ts'
import type { QueueRow } from '../../../queues/statements.ts'
import type { PolledFire } from '../../../schedules/fire/fire-loop.ts'
import { ROOM_FOR_ALL } from '../plan/probes.ts'
import type { ClaimPlan, KindSet, Room } from '../plan/probes.ts'
import { lowerPositions } from '../plan/scan-progress.ts'
import { peekParams } from '../send/due-rows.ts'
import type { PeekParams } from '../send/due-rows.ts'
import type { DiscoveryOptions, QueueDiscovery } from './queue-finder.ts'
import {
  scanBeforePositions,
  checkQueues,
  nextDue,
  pollAll,
  pollChanges,
} from './peek-statements.ts'
import type { NextDueRow, PollRow } from './peek-statements.ts'

interface NamedQueuesOptions extends DiscoveryOptions {
  readonly slots: Room & { readonly idle: number }
  readonly allProbes: (room: Room) => ClaimPlan
  readonly nextDueReader?: NextDueReader
  /** Called when a queue has groups. Returns whether the claimer searches from now on. */
  readonly startSearching: () => boolean
}

/** Each claim probes all queues, so only the scan positions and the backlogs are remembered between claims. */
export function createNamedQueues(options: NamedQueuesOptions): QueueDiscovery {
  const { clock, space, positions, allProbes, startSearching } = options
  /** The queues that may have due jobs, each with the kind sets of those. The others are probed first, to find out. */
  const backlogs = new Map(space.queues.map((queue) => [queue, space.kindSets]))

  const rank = (queue: StoredQueue): number => Number(backlogs.has(queue))

  return {
    isSearching: false,
    isReady: true,
    needsSearch: false,
    queueCount: 1,
    markQueueDue(queue, due) {
      positions.markQueueDue(queue, due)
      // A worker with idle slots may fill them all before a claim has reached this queue.
      if (options.slots.idle > 0 && due <= clock.now() && space.queues.includes(queue))
        backlogs.set(queue, space.kindSets)
    },
    next(_limit, _room, { only, turn }) {
      for (const queue of backlogs.keys()) if (only?.has(queue) === false) backlogs.delete(queue)
      const queues = space.queues.filter((queue) => only?.has(queue) !== false)
      const first = turn % queues.length
      return [...queues.slice(first), ...queues.slice(0, first)].toSorted(
        (a, b) => rank(a) - rank(b),
      )
    },
    open(queue, _max, room) {
      if (queue !== null) return []
      const isOpen = ({ capped, kinds }: KindSet): boolean =>
        !capped || room.freeOfKind(kinds[0] ?? '') > 0
      return [...backlogs].flatMap(([name, kindSets]) =>
        kindSets.some(isOpen) && room.freeOfQueue(name) > 0 ? [name] : [],
      )
    },
    scanned({ rows, rotated }, claimed, left) {
      for (const queue of new Set(rows.map((row) => row.queue))) {
        // A full claim tells nothing about the queues that it has not reached.
        if (!backlogs.has(queue) && !claimed.some((job) => job.queue === queue)) continue
        // A queue that rotates was not probed for all its priorities.
        const unfinished = space.kindSets.filter(
          (_, index) =>
            queue === rotated?.queue ||
            left.some((row) => row.queue === queue && row.kindSet === index),
        )
        if (unfinished.length > 0) backlogs.set(queue, unfinished)
        else backlogs.delete(queue)
      }
    },
    busy: () => space.queues,
    hasNext: () => false,
    async nextDue() {
      const { rows } = allProbes(options.slots)
      const params = peekParams(rows)
      const queues = positions.areSet ? null : new Set(rows.map(({ queue }) => storedText(queue)))
      const reading = options.nextDueReader?.(params, queues && toArrayLiteral([...queues]))
      const row = await (reading ?? readNextDue(options.claimLane, params))
      return row?.has_groups === true && startSearching() ? clock.now() : (row?.due_at ?? null)
    },
    async rescan() {
      const params = peekParams(allProbes(ROOM_FOR_ALL).rows)
      const rows = await options.scanLane.run(scanBeforePositions, params)
      const hasGroups = rows[0]?.has_groups === true && startSearching()
      const found = lowerPositions(rows, positions) || hasGroups
      return { found, serverMs: rows[0]?.worked ?? 0 }
    },
  }
}

/**
 * Reads when the next job is due. Without notifications a worker also has to poll for pauses and schedules. The
 * same statement reads them then, so that an idle worker sends one statement a second instead of three.
 *
 * If all probes start at the beginning, `queues` names their queues. While those are empty, a smaller statement is enough.
 */
export type NextDueReader = (
  params: PeekParams,
  queues: string | null,
) => Promise<NextDueRow | undefined>

export interface NextDueReaderOptions {
  readonly clock: Clock
  readonly lane: Runner
  readonly kinds: readonly string[]
  readonly isListening: () => boolean
  readonly queueSettings: Pick<QueueSettings, 'readWith'>
  readonly onPolled: (fire: PolledFire) => void
}

// A busy worker does not read the next due time. Queue settings and schedules then poll by
// themselves.
const MIN_INTERVAL_MS = 900
const POLL_TTL_MS = 1_100
// Once the smaller statement has found a job, it would probably find one again.
const CHECK_BACKOFF_MS = 5_000

export function createNextDueReader(options: NextDueReaderOptions): NextDueReader {
  const { clock, lane } = options
  const kinds = toArrayLiteral(options.kinds)
  let polledAt = Number.NEGATIVE_INFINITY
  let hadJobsAt = clock.elapsed()
  let lastPoll: PollRow | undefined

  function isEmpty([row]: readonly { readonly has_jobs: boolean }[]): boolean {
    if (row?.has_jobs === true) hadJobsAt = clock.elapsed()
    return row?.has_jobs === false
  }

  async function poll(params: PeekParams, queues: string | null): Promise<PollRow | undefined> {
    const rows = queues === null ? [] : await lane.run(pollChanges, { queues, kinds })
    if (isEmpty(rows) && lastPoll !== undefined && rows[0]?.digest === lastPoll.digest)
      return { ...lastPoll, due_at: null, has_groups: false }
    lastPoll = (await lane.run(pollAll, { ...params, kinds }))[0]
    return lastPoll
  }

  return async (params, probed) => {
    const queues = clock.elapsed() - hadJobsAt < CHECK_BACKOFF_MS ? null : probed
    if (options.isListening() || clock.elapsed() - polledAt < MIN_INTERVAL_MS) {
      if (queues !== null && isEmpty(await lane.run(checkQueues, { queues }))) return undefined
      return readNextDue(lane, params)
    }
    polledAt = clock.elapsed()
    const validUntil = polledAt + POLL_TTL_MS
    let next: PollRow | undefined
    await options.queueSettings.readWith(async () => {
      next = await poll(params, queues)
      options.onPolled({ fireAt: next?.fire_at ?? null, validUntil })
      const settings: readonly QueueRow[] = JSON.parse(next?.queues ?? '[]')
      return settings
    }, validUntil)
    return next
  }
}

export async function readNextDue(
  lane: Runner,
  params: PeekParams,
): Promise<NextDueRow | undefined> {
  const [row] = await lane.run(nextDue, params)
  return row
}
