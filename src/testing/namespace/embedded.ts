import { createEngine } from '../../database/connect.ts'
import { emptyTables, openSession } from './test-namespace.ts'
import type { TestNamespace } from './test-namespace.ts'

const SCHEMA = 'millrace'

// Handlers may have created tables with `run.transaction`.
const DROP_OTHER_SCHEMAS = `
do $$
declare other name;
begin
  for other in
    select nspname from pg_namespace where nspname !~ '^pg_' and nspname not in ('${SCHEMA}', 'information_schema')
  loop
    execute format('drop schema %I cascade', other);
  end loop;
  create schema public;
end $$`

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
  const session = await openSession(engine)
  const namespace: TestNamespace = {
    engine,
    schema: SCHEMA,
    empty: () => emptyTables(session, SCHEMA),
    async release() {
      try {
        await session.execute(DROP_OTHER_SCHEMAS)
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
