import { clearInterval, setInterval } from 'node:timers'
import type { Namespace } from '../namespace.ts'
import { createConnectionBudget } from './connection-budget.ts'
import type { ConnectionBudget } from './connection-budget.ts'
import { createConnectionShortage } from './connection-shortage.ts'
import type { ConnectionShortage } from './connection-shortage.ts'
import { createDeadConnections } from './dead-connections.ts'
import { createIdleLaneSweep, SWEEP_INTERVAL_MS } from './idle-lanes.ts'
import { createLaneSpread } from './lane-spread.ts'
import type { LaneSpread } from './lane-spread.ts'
import { laneName, traitsOf } from './lane-traits.ts'
import type { Purpose } from './lane-traits.ts'
import { openLane } from './lane.ts'
import type { LaneOptions, OpenLane } from './lane.ts'
import { createSharedSessions } from './shared-sessions.ts'
import type { SharedSessions } from './shared-sessions.ts'
import { CONNECT, createOutageLog } from './outage-log.ts'
import type { OutageLog } from './outage-log.ts'

/** The connections to one database. The executors of all namespaces in it may share them (ADR 61). */
export interface DatabaseConnections {
  readonly options: DatabaseOptions
  /** A lane that runs the caller's code belongs to its `owner`, because that code may call another namespace. */
  lane(purpose: Purpose, index?: number, owner?: Namespace): OpenLane
  /** Like `lane`, for the next call of a member. Its calls stay in order, because it makes one at a time. */
  memberLane(purpose: Purpose, index: number, member: Namespace): OpenLane
  readonly budget: ConnectionBudget
  readonly shortage: ConnectionShortage
  readonly sharedSessions: SharedSessions
  readonly outages: OutageLog
  sweep(): void
  /** Closes the lanes that belong to a namespace. */
  release(owner: Namespace): Promise<void>
  close(): Promise<void>
}

export interface DatabaseOptions extends LaneOptions {
  /** The max number of connections. Default: no limit. */
  readonly connections?: number | undefined
}

// Under a smaller budget, additional lanes would take the connections of other purposes.
const MIN_CONNECTIONS_TO_SPREAD = 12

export function createDatabaseConnections(options: DatabaseOptions): DatabaseConnections {
  const { engine } = options
  const lanes = new Map<string, OpenLane>()
  const shortage = createConnectionShortage({ ...options, lanes })
  const deadConnections = createDeadConnections()
  const connections = engine.isSingleConnection ? null : (options.connections ?? null)
  if (connections !== null) engine.limitConnections?.(connections)
  const budget = createConnectionBudget(connections)
  const outages = createOutageLog(options.clock, engine.isSingleConnection)
  const sharedSessions = createSharedSessions(
    { ...options, onConnected: () => outages.succeeded(CONNECT) },
    budget,
  )
  const sweepLanes = createIdleLaneSweep(lanes)
  // On the machine's timers, like all timeouts of connections.
  const sweeper = engine.isSingleConnection
    ? undefined
    : setInterval(sweep, SWEEP_INTERVAL_MS).unref()
  // Not by name: a member may open again while its earlier client is closing.
  const owners = new WeakMap<Namespace, string>()
  const spreads = new Map<Purpose, LaneSpread>()
  const maySpread =
    options.shared !== undefined &&
    (connections === null || connections >= MIN_CONNECTIONS_TO_SPREAD)
  let ownerCount = 0
  let isClosed = false

  function sweep(): void {
    sweepLanes()
    sharedSessions.sweep()
  }

  function keyOf(owner: Namespace): string {
    const key = owners.get(owner) ?? `${++ownerCount}:`
    owners.set(owner, key)
    return key
  }

  function lane(purpose: Purpose, index = 0, owner: Namespace = options.namespace): OpenLane {
    const traits = traitsOf(purpose, index)
    const name = laneName(purpose, index)
    const key = traits.runsCallerCode === true ? keyOf(owner) + name : name
    const existing = lanes.get(key)
    if (existing !== undefined) return existing
    const dependencies = { options, deadConnections, shortage, budget, outages, laneOf: lane }
    const created = openLane(name, traits, dependencies)
    // A lane that is requested after `close` is closed too, so its statements reject.
    if (isClosed) void created.close()
    else lanes.set(key, created)
    return created
  }

  function memberLane(purpose: Purpose, index: number, member: Namespace): OpenLane {
    const { memberLanes } = traitsOf(purpose, 0)
    if (memberLanes === undefined || !maySpread) return lane(purpose, index, member)
    const spread = spreads.get(purpose) ?? createLaneSpread(memberLanes)
    spreads.set(purpose, spread)
    let running = 0
    for (let each = 0; each < memberLanes; each += 1)
      running += lanes.get(laneName(purpose, each))?.connection.own?.health.running ?? 0
    return lane(purpose, spread(member, running))
  }

  async function closeLanes(keyPrefix: string): Promise<void> {
    const found = [...lanes].filter(([key]) => key.startsWith(keyPrefix))
    await Promise.all(found.map(([, each]) => each.close()))
    for (const [key] of found) lanes.delete(key)
  }

  return {
    options,
    lane,
    memberLane,
    budget,
    shortage,
    sharedSessions,
    outages,
    sweep,
    release: (owner) => closeLanes(keyOf(owner)),
    close() {
      isClosed = true
      clearInterval(sweeper)
      outages.close()
      return closeLanes('')
    },
  }
}
