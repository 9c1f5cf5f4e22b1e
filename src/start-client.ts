import type { Clock } from './core/time/clock.ts'
import { runDetached } from './core/async/run-detached.ts'
import type { Origin } from './core/contracts/telemetry.ts'
import { Client } from './client.ts'
import type { Engine } from './database/database.ts'
import { createExecutor } from './database/connections/executor.ts'
import type { Lane } from './database/connections/executor.ts'
import { createNamespace } from './database/namespace.ts'
import { startCheck, STATEMENT_TIMEOUT, createTiming } from './database/start.ts'
import type { OpenSettings } from './open-options.ts'
import { createQueueSettings } from './queues/queue-settings.ts'
import { createFailureNotices } from './telemetry/failures.ts'
import { logNotices } from './telemetry/logger.ts'

/** Makes a client: checks the tables and opens the connections. */
export function connect(engine: Engine, settings: OpenSettings, manual?: Clock): Promise<Client> {
  return runDetached(createClient, engine, settings, manual)
}

async function createClient(
  engine: Engine,
  settings: OpenSettings,
  manual: Clock | undefined,
): Promise<Client> {
  const namespace = createNamespace(settings.schema, settings.prefix)
  const origin: Origin = { schema: namespace.schema, prefix: namespace.prefix }
  const stopLogging = settings.logger === false ? undefined : logNotices(origin, settings.logger)
  const timing = createTiming(manual)
  try {
    const statements = createExecutor({
      engine,
      namespace,
      origin,
      ...timing,
      timeoutMs: STATEMENT_TIMEOUT,
      prepare: settings.prepare,
      connections: settings.connections,
    })
    const failures = createFailureNotices({
      origin,
      clock: timing.clock,
      events: statements.events,
    })
    if (settings.isChecked !== true)
      await startCheck(statements.unprepared, engine, { namespace, origin, ...timing, ...settings })
    const isAlone = engine.isSingleConnection
    const enqueueLane = (): Lane => statements.lane('enqueue')
    const queueSettings = createQueueSettings({ clock: timing.clock, enqueueLane, isAlone })
    // Read at the start, so that the first jobs need not wait for the settings of queues. In an
    // embedded database the only connection may later be busy with a transaction of the application.
    await queueSettings.ready(enqueueLane())
    return new Client({
      engine,
      statements,
      queueSettings,
      settings,
      clockJumps: () => timing.databaseClock?.clockJumps ?? 0,
      onClosed: () => {
        timing.databaseClock?.close()
        failures.close()
        stopLogging?.()
      },
    })
  } catch (error) {
    timing.databaseClock?.close()
    stopLogging?.()
    await engine.close().catch(() => undefined)
    throw error
  }
}
