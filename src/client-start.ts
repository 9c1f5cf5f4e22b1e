import { setMaxListeners } from 'node:events'
import { closeInOrder } from './core/async/closing.ts'
import { waitForTick } from './core/async/ticks.ts'
import type { Origin } from './core/contracts/telemetry.ts'
import { allowMistakes } from './core/warn.ts'
import { createId } from './core/id.ts'
import type { Clock } from './core/time/clock.ts'
import { withPhase } from './core/time/timer-phase.ts'
import type { Layout } from './database/citus/distributed/layout.ts'
import type { Nodes } from './database/citus/distributed/nodes.ts'
import { checkPlacement } from './database/citus/placement.ts'
import { createDatabaseConnections } from './database/connections/database-connections.ts'
import { createExecutor, createExecutorOn } from './database/connections/executor.ts'
import type { Executor, ExecutorOptions, Lane } from './database/connections/executor.ts'
import { createReconnectGate } from './database/connections/reconnect-gate.ts'
import { runnerOn } from './database/connections/runner.ts'
import { createStartSessions } from './database/connections/start-sessions.ts'
import type { StartAccess } from './database/connections/start-sessions.ts'
import type { Engine, Queryable } from './database/database.ts'
import { liveCatalogue } from './database/migrate/migration-statements.ts'
import { releasedMigrations } from './database/migration-files.ts'
import { createNamespace } from './database/namespace.ts'
import type { Namespace } from './database/namespace.ts'
import { createSharedNotifier } from './database/notifier/shared-notifier.ts'
import type { SharedNotifier } from './database/notifier/shared-notifier.ts'
import { createTiming, startCheck, STATEMENT_TIMEOUT_MS } from './database/start.ts'
import { statement } from './database/statement.ts'
import type { Statement } from './database/statement.ts'
import { takeOverDirectory } from './database/takeover.ts'
import { identifyDatabase } from './database/transaction-guard.ts'
import { embeddedDirectory } from './database/drivers/pglite/pglite.ts'
import { continueCommand } from './database/migrate/migration-command.ts'
import { expectedCatalogue, lookupNames, parseCatalogue } from './database/verify/catalogue.ts'
import type { Inspection } from './database/verify/check.ts'
import { inspectQuickly, isInconclusive, QUICK_FACTS } from './database/verify/quick-check.ts'
import type { QuickFacts } from './database/verify/quick-check.ts'
import { ClosedError } from './errors.ts'
import type { OpenSettings } from './open-options.ts'
import { createQueueSettings } from './queues/queue-settings.ts'
import type { QueueSettings } from './queues/queue-settings.ts'
import { QUEUE_ROWS } from './queues/statements.ts'
import type { QueueRow } from './queues/statements.ts'
import { createFailureNotices } from './telemetry/failures.ts'
import { logNotices } from './telemetry/logger.ts'

/** The dependencies of a client. */
export interface ClientParts {
  readonly executor: Executor
  readonly notifier: SharedNotifier
  readonly queueSettings: QueueSettings
  readonly settings: OpenSettings
  readonly clockJumps: () => number
  /** The last step of closing the client. */
  readonly release: () => Promise<void>
}

/** Starts a client that owns its engine. */
export async function startOwner(
  engine: Engine,
  settings: OpenSettings,
  manualClock: Clock | undefined,
): Promise<ClientParts> {
  const namespace = createNamespace(settings.schema, settings.prefix)
  const options = executorOptions(engine, { ...settings, namespace }, manualClock)
  const executor = createExecutor(options)
  return startParts(executor, settings, {
    options,
    notifier: createSharedNotifier(executor, settings.wake),
    start: (queueSettings) => startClient(executor, queueSettings, settings),
    close: () => engine.close().finally(() => options.databaseClock?.close()),
  })
}

export interface MemberStarter {
  start(settings: OpenSettings, member: string): Promise<ClientParts>
  close(): Promise<void>
}

/** Starts clients that share the connections, the clock and the listener of one engine. */
export function createMemberStarter(
  engine: Engine,
  common: OpenSettings,
  manualClock: Clock | undefined,
): MemberStarter {
  // The listener tests itself on a channel that no member has.
  const namespace = { ...createNamespace(), channel: `millrace_${createId(0)}` }
  const base = executorOptions(
    engine,
    { ...common, namespace, deferNotify: undefined },
    manualClock,
  )
  const shared = engine.isSingleConnection ? undefined : { gate: createReconnectGate() }
  const database = createDatabaseConnections({ ...base, shared })
  const owner = createExecutorOn(() => database, base, 'owner')
  const notifier = createSharedNotifier(owner, common.wake)
  const stopLogging = common.logger === false ? undefined : logNotices(base.origin, common.logger)
  const closed = new AbortController()
  setMaxListeners(0, closed.signal)
  const runStart = createStartSessions(database, closed.signal)
  const opened = new Set<string>()
  let started = 0
  let nodes: Nodes | undefined

  return {
    async start(settings, member) {
      closed.signal.throwIfAborted()
      const own = createNamespace(settings.schema, settings.prefix, member)
      const origin: Origin = { schema: own.schema, prefix: own.prefix, member }
      const clock = manualClock ?? withPhase(base.clock, started++)
      const options = { ...base, namespace: own, origin, clock, deferNotify: settings.deferNotify }
      const executor = createExecutorOn(() => database, options, 'member')
      return startParts(executor, settings, {
        options,
        notifier: createSharedNotifier(executor, settings.wake, notifier),
        async start(queueSettings) {
          const isReopened = opened.has(own.channel)
          let layout: Layout | undefined
          await runStart(executor, async (access) => {
            layout = await startClient(executor, queueSettings, {
              ...settings,
              access,
              isReopened,
            })
          })
          await identifyDatabase(executor)
          opened.add(own.channel)
          return layout
        },
        shareNodes: (create) => (nodes ??= create(owner, database.options)),
        close: () => Promise.resolve(),
      })
    },
    close() {
      closed.abort(new ClosedError())
      owner.closing.start()
      return closeInOrder([
        () => [owner.closing.waitFor(notifier.close()), Promise.resolve(nodes?.close())],
        () => [owner.close()],
        () => [engine.close()],
      ]).finally(() => {
        base.databaseClock?.close()
        stopLogging?.()
      })
    },
  }
}

function executorOptions(
  engine: Engine,
  {
    namespace,
    prepare,
    connections,
    deferNotify,
  }: OpenSettings & { readonly namespace: Namespace },
  manualClock: Clock | undefined,
): ExecutorOptions {
  const origin: Origin = { schema: namespace.schema, prefix: namespace.prefix }
  const timing = { ...createTiming(manualClock), timeoutMs: STATEMENT_TIMEOUT_MS }
  return { engine, namespace, origin, prepare, connections, deferNotify, ...timing }
}

interface StartSteps {
  readonly options: ExecutorOptions
  readonly notifier: SharedNotifier
  readonly start: (queueSettings: QueueSettings) => Promise<Layout | undefined>
  readonly shareNodes?: (
    create: (coordinator: Executor, options: ExecutorOptions) => Nodes,
  ) => Nodes
  readonly close: () => Promise<void>
}

async function startParts(
  executor: Executor,
  settings: OpenSettings,
  steps: StartSteps,
): Promise<ClientParts> {
  const { options, notifier, start, close } = steps
  const { origin, clock, engine } = executor
  const stopLogging = settings.logger === false ? undefined : logNotices(origin, settings.logger)
  allowMistakes(origin, settings.allow)
  const failures = createFailureNotices({
    origin,
    clock,
    events: executor.events,
    continueCommand: (kind) => continueCommand(executor.namespace, kind),
  })
  const enqueueLane = (): Lane => executor.lane('enqueue')
  const queueSettings = createQueueSettings({
    clock,
    enqueueLane,
    isAlone: engine.isSingleConnection,
  })
  const release = (): Promise<void> =>
    closeInOrder([() => [executor.close()], () => [close()]]).finally(() => {
      failures.close()
      stopLogging?.()
    })
  try {
    const layout = await start(queueSettings)
    if (layout !== undefined)
      return await startRouted(executor, settings, { ...steps, layout, close: release })
  } catch (error) {
    await release().catch(() => undefined)
    throw error
  }
  executor.relay.start()
  const clockJumps = (): number => options.databaseClock?.clockJumps ?? 0
  return { executor, notifier, queueSettings, settings, clockJumps, release }
}

/** Starts the client of a distributed namespace, on top of the one that has checked it on the coordinator. */
async function startRouted(
  coordinator: Executor,
  settings: OpenSettings,
  { options, notifier, shareNodes, layout, close }: StartSteps & { readonly layout: Layout },
): Promise<ClientParts> {
  const { createNodes, routeExecutor, routeNotifier } =
    await import('./database/citus/distributed/client.ts')
  const routed = await routeExecutor(
    coordinator,
    { ...options, nodes: shareNodes?.(createNodes) },
    layout,
  )
  const { executor, holder } = routed
  const steps: StartSteps = {
    options,
    notifier: routeNotifier(routed, notifier, settings.wake),
    async start(queueSettings) {
      await queueSettings.ready(executor.lane('enqueue'))
      await identifyDatabase(executor)
      return undefined
    },
    close,
  }
  // The coordinator's client already logs the notices of this origin.
  const parts = await startParts(executor, { ...settings, logger: false }, steps)
  return { ...parts, settings, clockJumps: holder.clockJumps }
}

/**
 * Runs the start check and reads the settings of queues, usually with one statement. The first jobs
 * then need not wait for the settings. In an embedded database the only connection may later be
 * busy with a transaction of the application.
 */
async function startClient(
  executor: Executor,
  queueSettings: QueueSettings,
  {
    access,
    ...settings
  }: OpenSettings & { readonly access?: StartAccess; readonly isReopened?: boolean },
): Promise<Layout | undefined> {
  const { engine, namespace, origin, clock } = executor
  const queryable = access?.queryable ?? executor.unprepared
  const lane = executor.lane('enqueue')
  const runner = access === undefined ? lane : runnerOn(queryable, 'enqueue', executor)
  if (settings.isChecked === true) return queueSettings.ready(lane).then(() => undefined)
  let passed: Inspection | undefined
  // An embedded database has no round trips to save, and often no tables yet.
  if (!engine.isSingleConnection) {
    await lane.ready()
    await queueSettings.readWith(async () => {
      const state = await readStartState(executor, queryable, settings.startCheck === 'full')
      passed = state.passed
      return state.queues
    }, Number.NEGATIVE_INFINITY)
  }
  const layout = await startCheck(queryable, access?.engine ?? engine, {
    namespace,
    origin,
    clock,
    ...settings,
    passed,
    advice: engine.isSingleConnection && !embeddedDirectory(engine) ? OWN_PGLITE_ADVICE : '',
  })
  if (layout !== undefined) return layout
  // The member's earlier client may still be closing, and holds its leases until then.
  if (settings.isReopened !== true) await takeOverDirectory(executor)
  if (passed === undefined) await queueSettings.readChange(runner)
  return undefined
}

// After a failed `open()`, no client holds the lock of the instance's directory.
const OWN_PGLITE_ADVICE =
  "Open your own PGlite with { migrate: 'auto' }. Close it before you run a command on its directory, or it loses data. "

interface StartState {
  readonly passed?: Inspection | undefined
  readonly queues: readonly QueueRow[]
}

async function readStartState(
  executor: Executor,
  queryable: Queryable,
  isFull: boolean,
): Promise<StartState> {
  const { namespace } = executor
  const { schema, prefix } = namespace
  const runner = runnerOn(queryable, 'enqueue', executor)
  try {
    const reading = isFull
      ? runner.run(fullStartState, {
          schema,
          prefix,
          names: JSON.stringify(lookupNames(expectedCatalogue())),
        })
      : runner.run(startState, { schema, prefix })
    // The migrations load while the server works. Loading blocks, so the statement is sent first.
    const [rows] = await Promise.all([reading, waitForTick().then(releasedMigrations)])
    const state = rows.find(({ what }) => what === 'state')
    const facts: QuickFacts & Pick<StartState, 'queues'> = JSON.parse(state?.definition ?? '')
    if (facts.has_citus) {
      const { error, warning, layout } = await checkPlacement(queryable, namespace, {
        version: Infinity,
      })
      if ((error ?? warning ?? layout) !== undefined) return { queues: [] }
    }
    const objects = rows.filter((row) => row !== state)
    const live = isFull ? parseCatalogue(objects, namespace) : undefined
    return { passed: await inspectQuickly(facts, live, namespace), queues: facts.queues }
  } catch (error) {
    if (isInconclusive(error)) return { queues: [] }
    throw error
  }
}

// One row, in the shape of the catalogue's rows so that the two can be combined.
export const startState: Statement<
  { schema: string; prefix: string },
  { what: string; name: string; definition: string; readable: boolean }
> = statement(
  'start_state',
  `
select 'state' as what, '' as name, to_json(state)::text as definition, true as readable
from (
  select ${QUICK_FACTS},
  array(select to_json(settings) from (${QUEUE_ROWS}) settings) as queues
) state`,
  { withoutSettings: 'unprepared' },
)

export const fullStartState: typeof liveCatalogue = statement(
  'full_start_state',
  `${liveCatalogue.text}
union all
${startState.text}`,
  { withoutSettings: 'unprepared' },
)
