import { Client, createSharedDatabase } from '../client.ts'
import type { SharedDatabase } from '../client.ts'
import { createPendingWork } from '../core/async/pending-work.ts'
import type { FleetContext } from '../core/contracts/fleet-context.ts'
import { notice } from '../core/contracts/telemetry.ts'
import type { Clock } from '../core/time/clock.ts'
import { createEngine, withListenUrl } from '../database/connect.ts'
import { isOutage } from '../database/connections/with-retries.ts'
import type { Engine } from '../database/database.ts'
import { DatabaseError } from '../errors.ts'
import { openSettings } from '../open-options.ts'
import type { OpenOptions, OpenSettings } from '../open-options.ts'
import type { FleetMemberStatus } from './fleet.ts'
import { addressOf } from './members.ts'
import type { MemberList, ResolvedMember } from './members.ts'
import { checkPartitionCount } from './partitions.ts'

/** Opens and closes the clients of a fleet. A client opens at its first use, or at once while a worker watches. */
export interface MemberClients {
  /** Replaces the list at once. Resolves when removed members have closed, and failed ones were tried again. */
  update(list: MemberList): Promise<void>
  /** Opens the members that have failed, or that a worker needs. */
  retry(): Promise<void>
  /** Undefined for an unknown name. Resolves to undefined if the member is removed meanwhile. */
  open(name: string): Promise<Client | undefined> | undefined
  /** For a run of a removed member with this name: its client, unless the name still refers to the same tables. */
  removedClientOfRun(name: string): Client | undefined
  /** Whether a removal waits for the current run. */
  isRemovingRun(): boolean
  list(): readonly FleetMemberStatus[]
  find(name: string): Readonly<Pick<Entry, 'member' | 'client'>> | undefined
  databaseOf: FleetContext['databaseOf']
  watch(onOpen: OnOpen): { stop(): void; settled(): Promise<void> }
}

type OnOpen = (name: string, client: Client) => void

interface MemberClientsOptions extends Pick<FleetContext, 'clock' | 'origin'> {
  readonly options: OpenOptions
  readonly manualClock: Clock | undefined
}

interface Entry {
  readonly member: ResolvedMember
  readonly database: FleetDatabase
  /** Resolves when its earlier clients have closed. */
  closed?: Promise<unknown>
  opening?: Promise<Client | undefined> | undefined
  client?: Client | undefined
  error?: Error | undefined
}

interface FleetDatabase {
  /** Includes removed members until their clients have closed. */
  readonly entries: Set<Entry>
  started?:
    | Promise<{
        readonly engine: Engine
        readonly shared: SharedDatabase
        readonly settings: OpenSettings
      }>
    | undefined
  cancelRetry?: (() => void) | undefined
  retries: number
  isDown: boolean
}

const INITIAL_BACKOFF_MS = 500
const MAX_BACKOFF_MS = 5_000

export function createMemberClients({
  options,
  manualClock,
  clock,
  origin,
}: MemberClientsOptions): MemberClients {
  let entries = new Map<string, Entry>()
  let invalid: MemberList['invalid'] = new Map()
  const databases = new Map<string, FleetDatabase>()
  const watchers = new Set<OnOpen>()
  const draining = new Map<Client, ResolvedMember>()
  const removals = createPendingWork()
  const isCurrent = (entry: Entry): boolean => entries.get(entry.member.name) === entry

  function entryFor(member: ResolvedMember): Entry {
    const known = entries.get(member.name)
    if (known !== undefined && hasSameAddress(known.member, member)) return known
    const database = databases.get(member.databaseKey) ?? {
      entries: new Set(),
      retries: 0,
      isDown: false,
    }
    databases.set(member.databaseKey, database)
    const entry: Entry = { member, database }
    database.entries.add(entry)
    return entry
  }

  async function startDatabase({
    database,
    listenUrl,
  }: ResolvedMember): NonNullable<FleetDatabase['started']> {
    const engine = withListenUrl(await createEngine(database, options), listenUrl)
    const settings = openSettings(
      options,
      typeof database === 'string' && engine.driver === 'pglite',
    )
    return { engine, shared: createSharedDatabase(engine, settings, manualClock), settings }
  }

  async function connect({ member, database }: Entry): Promise<Client> {
    const { name, schema, prefix } = member
    database.started ??= startDatabase(member)
    const { engine, shared, settings } = await database.started
    await checkPartitionCount(member, engine)
    const given = settings.tracing
    const tracing = given && { connect: (elapsed: () => number) => given.connect(elapsed, name) }
    const client = await shared.connect({ ...settings, schema, prefix, tracing }, name)
    try {
      if (settings.migrate === 'auto') await checkPartitionCount(member, engine, { stores: true })
      return client
    } catch (error) {
      await client.close()
      throw error
    }
  }

  function open(entry: Entry): Promise<Client | undefined> {
    if (entry.client !== undefined) return Promise.resolve(entry.client)
    entry.opening ??= connect(entry).then(
      (client) => onOpened(entry, client),
      (error: Error) => onFailed(entry, error),
    )
    return entry.opening
  }

  async function openAll(some: Iterable<Entry>): Promise<void> {
    await Promise.allSettled([...some].filter(isCurrent).map(open))
  }

  async function onOpened(entry: Entry, client: Client): Promise<Client | undefined> {
    if (!isCurrent(entry)) {
      await client.close()
      return undefined
    }
    Object.assign(entry, { client, opening: undefined, error: undefined })
    Object.assign(entry.database, { retries: 0, isDown: false })
    client.onClose = (closed) => {
      entry.client = undefined
      entry.closed = Promise.allSettled([entry.closed, closed]).then(() => undefined)
      if (watchers.size > 0) void openAll([entry])
    }
    for (const onOpen of watchers) onOpen(entry.member.name, client)
    return client
  }

  function onFailed(entry: Entry, error: Error): undefined {
    if (!isCurrent(entry)) return undefined
    const { database, member } = entry
    const isDown =
      error instanceof DatabaseError && isOutage(error) && (error.unsent || error.sqlstate === null)
    const facts = { member: member.name, error: String(error) }
    if (isDown && !database.isDown) {
      const message = 'the database of a member cannot be reached, and will be tried again'
      notice({
        origin,
        level: 'warn',
        message,
        facts: { ...facts, members: database.entries.size },
      })
    } else if (!isDown && entry.error?.message !== error.message) {
      notice({
        origin,
        level: 'warn',
        message: 'a member cannot be opened, and will be tried again',
        facts,
      })
    }
    database.isDown = isDown
    Object.assign(entry, { opening: undefined, error })
    if (isOutage(error) && watchers.size > 0) scheduleRetry(database)
    throw error
  }

  // The shared database fails all waiting members together, so a retry costs one connection attempt.
  function scheduleRetry(database: FleetDatabase): void {
    const backoffMs = Math.min(MAX_BACKOFF_MS, INITIAL_BACKOFF_MS * 2 ** database.retries)
    database.cancelRetry ??= clock.after(backoffMs, () => {
      database.cancelRetry = undefined
      database.retries += 1
      void openAll([...database.entries].filter(({ error }) => isOutage(error)))
    })
  }

  /** The runs of all end first, because one may use the client of another. */
  async function removeAll(removed: readonly Entry[]): Promise<void> {
    await Promise.all(removed.map(drain))
    await Promise.all(removed.map(remove))
  }

  async function drain({ client, member }: Entry): Promise<void> {
    if (client === undefined) return
    draining.set(client, member)
    await Client.drain(client)
    draining.delete(client)
  }

  function removedClientOfRun(name: string): Client | undefined {
    for (const [client, member] of draining) {
      if (member.name !== name || !Client.isCalledByRun(client)) continue
      const current = entries.get(name)?.member
      // After a change of password, only the new client may be able to connect.
      if (current === undefined || addressOf(current) !== addressOf(member)) return client
    }
    return undefined
  }

  async function remove(entry: Entry): Promise<void> {
    const { database, member } = entry
    await Promise.allSettled([entry.client?.close(), entry.closed])
    database.entries.delete(entry)
    if (database.entries.size === 0) {
      databases.delete(member.databaseKey)
      database.cancelRetry?.()
      // First, because it ends attempts that wait for an unreachable server.
      await Promise.allSettled([database.started?.then(({ shared }) => shared.close())])
    }
    await Promise.allSettled([entry.opening])
  }

  async function update(list: MemberList): Promise<void> {
    const previous = entries
    entries = new Map(list.members.map((member) => [member.name, entryFor(member)]))
    for (const [member, error] of list.invalid) {
      if (invalid.get(member)?.message === error.message) continue
      const message = `a member is invalid, and ${entries.has(member) ? 'keeps its last valid address' : 'is skipped'}`
      notice({ origin, level: 'warn', message, facts: { member, error: String(error) } })
    }
    invalid = list.invalid
    void removals.track(removeAll([...previous.values()].filter((entry) => !isCurrent(entry))))
    await Promise.all([removals.idle(), retry()])
  }

  function retry(): Promise<void> {
    return openAll(
      [...entries.values()].filter(({ error }) => watchers.size > 0 || error !== undefined),
    )
  }

  return {
    update,
    retry,
    removedClientOfRun,
    isRemovingRun: () => [...draining.keys()].some(Client.isCalledByRun),
    open(name) {
      const entry = entries.get(name)
      if (entry === undefined && invalid.has(name)) return Promise.reject(invalid.get(name))
      return entry && open(entry)
    },
    list: () => [
      ...[...entries.values()].map(statusOf),
      ...[...invalid]
        .filter(([name]) => !entries.has(name))
        .map(([name, error]) => ({ name, state: 'failed' as const, error })),
    ],
    find: (name) => entries.get(name),
    databaseOf: (name) =>
      entries.get(name)?.member.databaseKey ?? (invalid.has(name) ? 'invalid' : undefined),
    watch(onOpen) {
      watchers.add(onOpen)
      for (const [name, { client }] of entries) if (client !== undefined) onOpen(name, client)
      void openAll(entries.values())
      return {
        stop: () => void watchers.delete(onOpen),
        settled: () =>
          openAll([...entries.values()].filter(({ opening }) => opening !== undefined)),
      }
    },
  }
}

function hasSameAddress(one: ResolvedMember, other: ResolvedMember): boolean {
  return (
    one.databaseKey === other.databaseKey &&
    one.schema === other.schema &&
    one.prefix === other.prefix &&
    one.partitions?.length === other.partitions?.length
  )
}

// A failed member stays failed during its next attempt, so that a health check does not flap.
function statusOf({ member: { name }, client, opening, error }: Entry): FleetMemberStatus {
  if (error !== undefined) return { name, state: 'failed', error }
  if (client !== undefined) return { name, state: 'open' }
  return { name, state: opening === undefined ? 'closed' : 'opening' }
}
