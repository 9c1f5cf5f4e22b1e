import { FLEET_CONTEXT, isFleet } from '../core/contracts/fleet-context.ts'
import type { FleetContext } from '../core/contracts/fleet-context.ts'
import { notice } from '../core/contracts/telemetry.ts'
import type { Fleet, Mill } from '../index.ts'

/** What is known about a member. It is `pending` while its first read waits or runs. */
export type MemberResult<T> =
  | { readonly status: 'read'; readonly value: T }
  | { readonly status: 'failed'; readonly error: unknown }
  | { readonly status: 'timeout' | 'pending' }

/**
 * Returns a result for each name, and never rejects. It waits until each outdated member was read or has timed
 * out. After `maxWaitMs` it returns the previous results instead, and the reads continue.
 */
export type MemberReader<T> = (
  names: readonly string[],
  maxWaitMs?: number,
) => Promise<ReadonlyMap<string, MemberResult<T>>>

interface Entry<T> {
  readonly name: string
  readonly queue: DatabaseQueue<T>
  result: MemberResult<T>
  readAt: number
  timeoutMs: number
  /** Defined while a read waits or runs. It resolves early if that read times out. */
  reading: Promise<void> | undefined
  resolve: () => void
}

interface DatabaseQueue<T> {
  readonly entries: Map<string, Entry<T>>
  readonly waiting: Entry<T>[]
  running: number
  successes: number
}

const MIN_TTL_MS = 10_000
/** However many members a database has, it serves four reads a second on average. */
const TTL_PER_MEMBER_MS = 250
/** An older result is not returned while its successor is read. */
const MAX_AGE_MS = 600_000
const READS_PER_DATABASE = 2
/** After this time a read no longer counts as running, so that locked members do not block the others. */
const SLOT_TIMEOUT_MS = 1_000
/** The first read also opens the member, and its usual duration is unknown. */
const FIRST_TIMEOUT_MS = 10_000
const MIN_TIMEOUT_MS = 3_000
const MAX_TIMEOUT_MS = 30_000

/**
 * Caches `read` for each member of a fleet. A member has one read at a time, also after a timeout. A name that is
 * added to `changed` is read again before its TTL has passed.
 */
export function createMemberReader<T>(
  fleet: Fleet,
  read: (mill: Mill, name: string) => Promise<T>,
  changed: Set<string> = new Set(),
): MemberReader<T> {
  const { clock, origin, databaseOf } = fleetContextOf(fleet)
  const queues = new Map<unknown, DatabaseQueue<T>>()

  function dropRemovedMembers(): void {
    const names = new Set(memberNames(fleet))
    for (const [database, { entries }] of queues) {
      for (const name of entries.keys())
        if (!names.has(name) || databaseOf(name) !== database) entries.delete(name)
      if (entries.size === 0) queues.delete(database)
    }
  }

  function entryOf(name: string): Entry<T> {
    const queue: DatabaseQueue<T> = queues.get(databaseOf(name)) ?? {
      entries: new Map(),
      waiting: [],
      running: 0,
      successes: 0,
    }
    const entry: Entry<T> = queue.entries.get(name) ?? {
      name,
      queue,
      result: { status: 'pending' },
      readAt: Number.NEGATIVE_INFINITY,
      timeoutMs: FIRST_TIMEOUT_MS,
      reading: undefined,
      resolve: () => undefined,
    }
    queues.set(databaseOf(name), queue)
    queue.entries.set(name, entry)
    return entry
  }

  function refresh(entry: Entry<T>): void {
    const ageMs = clock.elapsed() - entry.readAt
    const ttlMs = Math.max(MIN_TTL_MS, TTL_PER_MEMBER_MS * entry.queue.entries.size)
    if (entry.reading !== undefined) return
    if (!changed.delete(entry.name) && ageMs < ttlMs) return
    if (ageMs > ttlMs + MAX_AGE_MS) entry.result = { status: 'pending' }
    entry.reading = new Promise((resolve) => (entry.resolve = resolve))
    entry.queue.waiting.push(entry)
    if (entry.queue.running < READS_PER_DATABASE) void drain(entry.queue)
  }

  async function drain(queue: DatabaseQueue<T>): Promise<void> {
    queue.running += 1
    for (let entry = queue.waiting.shift(); entry !== undefined; entry = queue.waiting.shift())
      await waitAtMost(SLOT_TIMEOUT_MS, readMember(entry))
    queue.running -= 1
  }

  async function readMember(entry: Entry<T>): Promise<void> {
    const { name, queue } = entry
    const { successes } = queue
    const startedAt = clock.elapsed()
    const cancelTimeout = clock.after(entry.timeoutMs, () => {
      // If no other member has responded either, the server is silent: callers do not wait for each in turn.
      // A member that is known to be slow keeps its own timeout.
      const silent = [...(queue.successes === successes ? queue.entries.values() : [])].filter(
        ({ reading, timeoutMs }) => reading !== undefined && timeoutMs <= 2 * entry.timeoutMs,
      )
      for (const each of [entry, ...silent]) {
        each.result = { status: 'timeout' }
        each.resolve()
      }
    })
    let mill: Mill | undefined
    try {
      mill = await fleet.get(name)
      entry.result = { status: 'read', value: await read(mill, name) }
      queue.successes += 1
      // A member with millions of jobs is slow every time, but it is not down.
      entry.timeoutMs = Math.min(MIN_TIMEOUT_MS + 2 * (clock.elapsed() - startedAt), MAX_TIMEOUT_MS)
    } catch (error) {
      // The fleet itself reports the members that it cannot open.
      if (mill !== undefined && entry.result.status !== 'failed') {
        const facts = { member: name, error: String(error) }
        notice({ origin, level: 'warn', message: 'a member could not be read', facts })
      }
      entry.result = { status: 'failed', error }
      entry.timeoutMs = MIN_TIMEOUT_MS
    }
    cancelTimeout()
    entry.readAt = clock.elapsed()
    entry.reading = undefined
    entry.resolve()
  }

  function waitAtMost(ms: number, work: Promise<unknown>): Promise<unknown> {
    return new Promise((resolve) => {
      const cancel = clock.after(ms, () => resolve(undefined))
      void work.then(cancel).then(resolve)
    })
  }

  return async (names, maxWaitMs) => {
    dropRemovedMembers()
    const entries = names.map(entryOf)
    // Members that failed come last, because they are likely to be slow.
    for (const entry of entries) if (entry.result.status !== 'failed') refresh(entry)
    for (const entry of entries) refresh(entry)
    const reads = Promise.all(entries.flatMap(({ reading }) => reading ?? []))
    await (maxWaitMs === undefined ? reads : waitAtMost(maxWaitMs, reads))
    return new Map(entries.map(({ name, result }) => [name, result]))
  }
}

export function isOpenedFleet(source: Mill | Fleet): source is Fleet {
  return isFleet(source)
}

export function fleetContextOf(fleet: Fleet): FleetContext {
  return Reflect.get(fleet, FLEET_CONTEXT)
}

export function memberNames(fleet: Fleet): readonly string[] {
  return fleet.list().map(({ name }) => name)
}
