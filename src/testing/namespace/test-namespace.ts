import type { Engine, Session } from '../../database/database.ts'
import { quoted } from '../../database/namespace.ts'
import { STATEMENT_TIMEOUT_MS } from '../../database/start.ts'

/** A namespace that one test has for itself. It is empty when the test gets it. */
export interface TestNamespace {
  readonly engine: Engine
  readonly schema: string
  empty(): Promise<void>
  /** Frees it for the next test. */
  release(): Promise<void>
}

export function openSession(engine: Engine, isShared = false): Promise<Session> {
  const timeoutMs = STATEMENT_TIMEOUT_MS
  return engine.connect({ purpose: 'testing', timeoutMs, prepare: false, isShared })
}

// From the catalogue, so that a new table needs no entry here. One without pages never had a row.
const USED_TABLES = `
select c.relname::text as name
from pg_depend d
join pg_class c on c.oid = d.objid
where d.refclassid = 'pg_namespace'::regclass
  and d.refobjid = to_regnamespace($1::text)
  and d.classid = 'pg_class'::regclass
  and c.relkind = 'r'
  and c.relname <> 'migrations'
  and pg_relation_size(c.oid) > 0`

/** For a few rows `delete` is much faster than `truncate`. In one statement, foreign keys need no order. */
export async function emptyTables(session: Session, schema: string): Promise<void> {
  const tables = await session.query({ name: 'used_tables', text: USED_TABLES, values: [schema] })
  const deletes = tables.map(
    ({ name }, index) => `t${index} as (delete from ${quoted(schema)}.${quoted(String(name))})`,
  )
  if (deletes.length > 0) await session.execute(`with ${deletes.join(', ')} select`)
}
