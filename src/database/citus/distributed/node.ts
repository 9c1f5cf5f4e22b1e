import { createId } from '../../../core/id.ts'
import { clientError } from '../../../errors.ts'
import { createDatabaseConnections } from '../../connections/database-connections.ts'
import type {
  DatabaseConnections,
  DatabaseOptions,
} from '../../connections/database-connections.ts'
import { createExecutorOn } from '../../connections/executor.ts'
import type { Executor } from '../../connections/executor.ts'
import { createReconnectGate } from '../../connections/reconnect-gate.ts'
import type { Engine, Query, ServerAddress, Session, SessionOptions } from '../../database.ts'
import { createSharedNotifier } from '../../notifier/shared-notifier.ts'
import type { SharedNotifier } from '../../notifier/shared-notifier.ts'
import { createTiming } from '../../start.ts'

export const COORDINATOR_GROUP = 0

/** The primary of one node group, with the connections, the clock and the listener that its namespaces share. */
export interface Node {
  readonly group: number
  readonly address: ServerAddress
  readonly engine: Engine
  readonly database: DatabaseConnections
  /** Has no fence, so it must not address shards. */
  readonly executor: Executor
  /** The listener stays open until all who acquired it have released it. */
  acquireNotifier(): SharedNotifier
  releaseNotifier(): void
  /** If the address has changed, ends the connections to the former one. */
  setAddress(address: ServerAddress): void
  close(): Promise<void>
}

const LOCAL_GROUP: Query = {
  name: 'citus_local_group',
  text: 'select groupid from pg_catalog.pg_dist_local_group',
  values: [],
  isUnprepared: true,
}

/** Connects to nothing yet. */
export function createNode(
  group: number,
  address: ServerAddress,
  coordinator: DatabaseOptions & { readonly onUnreachable: () => void },
): Node {
  let server = createServer()
  let retired: Promise<unknown> = Promise.resolve()
  const engine: Engine = {
    driver: server.driver,
    isSingleConnection: false,
    connect,
    listen: (channel, handlers) => server.listen(channel, handlers),
    close: () => server.close(),
    [Symbol.asyncDispose]: () => server.close(),
  }
  const timing = createTiming(coordinator.databaseClock === null ? coordinator.clock : undefined)
  // The listener tests itself on a channel that no namespace has.
  const namespace = { ...coordinator.namespace, channel: `millrace_${createId(0)}` }
  const options = { ...coordinator, ...timing, engine, namespace, deferNotify: undefined }
  const database = createDatabaseConnections({
    ...options,
    shared: { gate: createReconnectGate() },
  })
  const executor = createExecutorOn(() => database, options, 'owner')
  let notifier = createSharedNotifier(executor, 'listen')
  let listeners = 0

  function createServer(): Engine {
    // Citus often knows the coordinator as localhost.
    const created = coordinator.engine.clone?.(group === COORDINATOR_GROUP ? undefined : address)
    if (created === undefined)
      throw clientError(
        'this client cannot use a distributed namespace. Use open() or openFleet().',
      )
    if (coordinator.connections !== undefined) created.limitConnections?.(coordinator.connections)
    return created
  }

  async function connect(given: SessionOptions): Promise<Session> {
    const used = server
    let session: Session | undefined
    try {
      session = await used.connect({ ...given, isPipelined: true })
      const [row] = await session.query(LOCAL_GROUP)
      if (row?.['groupid'] === group) return session
      throw clientError(
        `${address.host}:${address.port} does not lead to Citus node group ${group}. Clients must reach each node at its address in pg_dist_node.`,
        { retryable: true },
      )
    } catch (error) {
      session?.destroy()
      if (used !== server) return connect(given)
      coordinator.onUnreachable()
      throw error
    }
  }

  function retire(resource: Engine | SharedNotifier): void {
    retired = Promise.allSettled([retired, resource.close()]).then(() => undefined)
  }

  return {
    group,
    get address() {
      return address
    },
    engine,
    database,
    executor,
    acquireNotifier() {
      listeners += 1
      return notifier
    },
    releaseNotifier() {
      if (--listeners > 0) return
      retire(notifier)
      notifier = createSharedNotifier(executor, 'listen')
    },
    setAddress(next) {
      if (next.host === address.host && next.port === address.port) return
      address = next
      retire(server)
      server = createServer()
    },
    async close() {
      executor.closing.start()
      await executor.closing.waitFor(Promise.all([retired, notifier.close()]))
      await executor.close()
      await engine.close().finally(() => timing.databaseClock?.close())
    },
  }
}
