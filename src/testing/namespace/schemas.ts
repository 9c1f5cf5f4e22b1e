import { createEngine } from '../../database/connect.ts'
import type { Database } from '../../database/connect.ts'
import type { Session } from '../../database/database.ts'
import { emptyTables, openSession } from './test-namespace.ts'
import type { TestNamespace } from './test-namespace.ts'
import { clientError, DatabaseError } from '../../errors.ts'
import { INSUFFICIENT_PRIVILEGE } from '../../database/drivers/errors/sqlstates.ts'

// The first key of the advisory locks: "mill" in ASCII. The second is the number of the schema.
const LOCK_KEY = 0x6d_69_6c_6c
const COMMENT = 'Made by millrace/testing, which empties it for each test.'

// A session may take its own lock again, and all tests on one PGlite are one session.
const LOCK = `
select case
  when exists (
    select from pg_locks
    where locktype = 'advisory' and pid = pg_backend_pid() and classid = ${LOCK_KEY} and objid = $1::int::oid
  ) then false
  else pg_try_advisory_lock(${LOCK_KEY}, $1::int)
end as is_taken`

const READ_COMMENT = `select obj_description(oid, 'pg_namespace') as comment, has_schema_privilege(oid, 'usage') as is_usable from pg_namespace where nspname = $1::text`

/**
 * Acquires the first schema `millrace_test_<n>` that no test uses, in any process. Schemas stay for
 * later tests, because migrations are slow. A session-level lock marks one as in use, so a killed
 * process frees its schema.
 */
export async function acquireSchema(database: Database): Promise<TestNamespace> {
  const engine = await createEngine(database)
  let opened: Session | undefined
  async function close(): Promise<void> {
    await opened?.close()
    await engine.close()
  }
  try {
    const session = await openSession(engine)
    opened = session
    let number = 1
    while (!(await tryAcquire(session, number))) number += 1
    const schema = nameOf(number)
    return {
      engine,
      schema,
      empty: () => emptyTables(session, schema),
      release: () => unlock(session, number).then(close),
    }
  } catch (error) {
    await close().catch(() => undefined)
    throw error
  }
}

async function tryAcquire(session: Session, number: number): Promise<boolean> {
  const [lock] = await session.query({ name: 'lock_test_schema', text: LOCK, values: [number] })
  if (lock?.['is_taken'] !== true) return false
  let isReady = false
  try {
    isReady = await prepare(session, nameOf(number))
    return isReady
  } finally {
    if (!isReady) await unlock(session, number)
  }
}

/**
 * Creates or empties the schema. False: the application or another role has created one of this name,
 * which stays as it is.
 */
async function prepare(session: Session, schema: string): Promise<boolean> {
  const [found] = await session.query({ name: 'test_schema', text: READ_COMMENT, values: [schema] })
  if (found === undefined) {
    await session
      .execute(`create schema ${schema}; comment on schema ${schema} is '${COMMENT}'`)
      .catch(explainDenial)
    return true
  }
  if (found['comment'] !== COMMENT || found['is_usable'] !== true) return false
  await emptyTables(session, schema)
  return true
}

/** The usual advice is to connect as the owner, with whom a test of row-level security would prove nothing. */
function explainDenial(error: unknown): never {
  if (!(error instanceof DatabaseError) || error.sqlstate !== INSUFFICIENT_PRIVILEGE) throw error
  throw clientError(
    'this role may not create a schema for the jobs of a test. On your test server, run: grant create on database <database> to <role>. Row-level security then still applies to your tables.',
    { sqlstate: error.sqlstate, cause: error },
  )
}

async function unlock(session: Session, number: number): Promise<void> {
  // If the session is gone, so is its lock.
  await session.execute(`select pg_advisory_unlock(${LOCK_KEY}, ${number})`).catch(() => undefined)
}

function nameOf(number: number): string {
  return `millrace_test_${number}`
}
