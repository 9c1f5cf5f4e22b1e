import { migrations } from 'millrace'
import { startServer } from '../../support/postgres-server.ts'
import type { TestServer } from '../../support/postgres-server.ts'
import { runSql } from '../../support/sql.ts'
import { createOrders } from '../processes/orders.ts'
import { countErrors } from './error-log.ts'
import { createProcessGroup } from './process-group.ts'
import { APP_TABLES } from './app-tables.ts'
import { lateRecoveries } from './recovery.ts'
import type { ChaosReport } from './report.ts'
import { urlOfRole } from './role.ts'
import { findStalledProcesses, supervise, windDown } from './supervisor.ts'
import type { ChaosOptions } from './supervisor.ts'
import { chaosEvidence } from './evidence.ts'

/** `npm run torture -- chaos`, on a server of its own: durable, since it is crashed. */
export async function chaos(options: ChaosOptions): Promise<ChaosReport> {
  const settings = {
    fsync: 'on',
    max_connections: String(CONNECTIONS),
    // The minimum, so that the queue fills quickly.
    max_notify_queue_pages: '64',
  }
  const server = await startServer({ settings })
  try {
    return await chaosOn(server, options)
  } finally {
    await server.close()
  }
}

// A few more than all processes need at the same time.
const CONNECTIONS = 140
const DATABASE = 'torture'

async function chaosOn(server: TestServer, options: ChaosOptions): Promise<ChaosReport> {
  const url = await server.createDatabase(DATABASE)
  const processes = createProcessGroup(await prepareDatabase(url), options)
  try {
    const faults = await supervise({ server, database: DATABASE, processes }, options)
    const stalled = await findStalledProcesses(processes)
    await windDown(processes, url)
    const evidence = await chaosEvidence(url, processes, faults)
    // A short run shares its machine with other tests, so it cannot tell why a recovery was late.
    const late = options.isShort
      ? []
      : lateRecoveries([...faults, ...processes.startups], evidence.facts)
    return {
      ...evidence,
      faults,
      processes: processes.startedCount,
      errorCounts: countErrors(processes.logs),
      violations: [...processes.violations, ...stalled, ...late, ...evidence.violations],
    }
  } finally {
    await processes.close()
  }
}

/** Creates all tables, and returns the URL for the processes. */
async function prepareDatabase(url: string): Promise<string> {
  await createOrders(url)
  await runSql(url, APP_TABLES)
  await using tables = migrations(url)
  await tables.up()
  return await urlOfRole(url, tables)
}
