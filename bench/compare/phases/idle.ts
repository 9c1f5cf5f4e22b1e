import type { TestServer } from '../../../test/support/postgres-server.ts'
import { startServer } from '../../../test/support/postgres-server.ts'
import { runSql } from '../../../test/support/sql.ts'
import { SERVER_SETTINGS } from '../../environment.ts'
import { startChild } from '../child-process.ts'
import type { Contender } from '../contenders.ts'
import { withStore } from '../measure.ts'
import type { Figures } from '../samples.ts'

/** How many statements an idle worker sends, counted by the server. */
export async function measureIdle(contender: Contender, seconds: number): Promise<Figures> {
  const server = await startServer({
    settings: {
      ...SERVER_SETTINGS,
      shared_preload_libraries: 'pg_stat_statements',
      autovacuum: 'off',
    },
  })
  try {
    await runSql(server.url(), 'create extension pg_stat_statements')
    return await watched(server, contender, seconds)
  } finally {
    await server.close()
  }
}

function watched(server: TestServer, contender: Contender, seconds: number): Promise<Figures> {
  return withStore(contender, server, async ({ url }) => {
    const counts: number[] = []
    const durationMs = seconds * 1_000
    const options = { durationMs, settleMs: Math.min(durationMs, SETTLE_MS) }
    await startChild({ contender, url, task: 'idle', options }, async () => {
      counts.push(await statementsIn(server, new URL(url).pathname.slice(1)))
    }).result
    const [before = Number.NaN, after = Number.NaN] = counts
    return { statements: (after - before) / seconds }
  })
}

// By then the migrations, the first claims and the check of the listener are done.
const SETTLE_MS = 5_000

async function statementsIn(server: TestServer, database: string): Promise<number> {
  const text = `
    select coalesce(sum(s.calls), 0)::float8 as calls
    from pg_stat_statements s
    join pg_database d on d.oid = s.dbid
    where d.datname = $1 and s.toplevel`
  const [row] = await runSql(server.url(), text, [database])
  return Number(row?.['calls'])
}
