import { createEngine } from '../../database/connect.ts'
import { PLAN_SETTINGS, type Session } from '../../database/database.ts'
import { settingsSql } from '../../database/drivers/session-settings.ts'
import { STATEMENT_TIMEOUT_MS } from '../../database/start.ts'
import { emptyTables } from './test-namespace.ts'
import type { TestNamespace } from './test-namespace.ts'

const SCHEMA = 'millrace'

// Default privileges are among these too.
const IN_PUBLIC = `pg_depend d
where d.refclassid = 'pg_namespace'::regclass and d.refobjid = to_regnamespace('public')`

const PUBLIC_TABLES = `
select format('public.%I', c.relname) as name
from pg_class c
where c.relkind in ('r', 'p')
  and c.oid = any (array(select d.objid from ${IN_PUBLIC} and d.classid = 'pg_class'::regclass))`

// Dropping a schema discards all plans, so `public` stays if it is the same as a new one.
const OTHER_SCHEMAS = `
select quote_ident(nspname) as name
from pg_namespace
where nspname !~ '^pg_' and nspname not in ('${SCHEMA}', 'information_schema')
  and (nspname <> 'public'
    or nspacl is not null
    or pg_get_userbyid(nspowner) <> current_user
    or obj_description(oid, 'pg_namespace') is not null
    or exists (select from ${IN_PUBLIC}))`

// All tests share one session. `discard all` would also discard the plans.
const RESET_SESSION = `reset role; reset all; discard temp; select pg_advisory_unlock_all(); ${settingsSql(PLAN_SETTINGS)}`

// An idle session reports its statistics after 10 s, and that timer would keep the process alive.
// PostgreSQL has one timer, which it never clears, but moves for an earlier timeout. This timeout
// never triggers: timers do not fire while the embedded database is busy.
const END_TIMER = 'set local statement_timeout = 1; select pg_stat_force_next_flush()'

const idle: TestNamespace[] = []

/**
 * An embedded database that an earlier test has released, or else a new one. Tests that run at
 * the same time each need their own, since a transaction holds the only connection.
 */
export async function acquireEmbedded(): Promise<TestNamespace> {
  return idle.pop() ?? startEmbedded()
}

async function startEmbedded(): Promise<TestNamespace> {
  const engine = await createEngine()
  await engine.startWithTables?.()
  const session = await engine.connect({ purpose: 'testing', timeoutMs: STATEMENT_TIMEOUT_MS })
  const namespace: TestNamespace = {
    engine,
    schema: SCHEMA,
    empty: () => emptyTables(session, SCHEMA),
    async release() {
      try {
        await session.execute(RESET_SESSION)
        // Handlers may have created tables with `run.transaction`.
        await dropAll(session, 'table', PUBLIC_TABLES)
        await dropAll(session, 'schema', OTHER_SCHEMAS)
        await session.execute('create schema if not exists public')
        await namespace.empty()
        await session.execute(END_TIMER)
        idle.push(namespace)
      } catch {
        // The test has left the database unusable, so the next one starts another.
        await engine.close()
      }
    },
  }
  return namespace
}

/** `text` selects the quoted names. */
async function dropAll(session: Session, type: 'table' | 'schema', text: string): Promise<void> {
  const rows = await session.query({ name: `${type}s_of_test`, text, values: [] })
  const names = rows.map(({ name }) => String(name))
  if (names.length > 0) await session.execute(`drop ${type} ${names.join(', ')} cascade`)
}
