import { setTimeout as pause } from 'node:timers/promises'
import type { Client } from 'pg'
import { expect, onTestFinished } from 'vitest'
import type { PgPool } from '../../src/database/connect.ts'
import { freshDatabase } from './database.ts'
import type { FreshDatabase } from './database.ts'
import {
  endKeptClients,
  keepClient,
  keptClient,
  keptProcessIds,
  poolOfKept,
} from './kept-clients.ts'
import { schemaOf, SCHEMAS, TEMPLATE } from './migrated-template.ts'
import { databaseFingerprint, emptySchema, schemaFingerprint } from './schema-reuse.ts'

interface SharedDatabase extends FreshDatabase {
  readonly fingerprint: string
  /** How many schemas were taken so far. */
  schemas: number
  /** Schemas that may be used again once their test has ended. */
  readonly reusable: Map<string, Reusable>
}

interface Reusable {
  readonly fingerprint: string
  /** Sessions that were open before its test began. Any other one may still write to the schema. */
  readonly sessions: readonly number[]
  isClosed: boolean
  hasPassed: boolean
}

export interface TestSchema {
  readonly name: string
  /** It is known to have the tables, so the start check is not needed. */
  readonly isMigrated: boolean
  /** To be called when the test has closed its clients. */
  release(): void
}

// All test processes share the connections of the server.
const MAX_IDLE_PER_KEY = 3

let current: { readonly file: string | undefined; readonly database: Promise<SharedDatabase> }

/** The URL of the database of this test file. No other file uses it at the same time. */
export async function databaseOfFile(): Promise<string> {
  return (await currentDatabase()).url
}

/** The same database, on connections that later tests reuse. */
export async function poolOfFile(): Promise<PgPool> {
  return poolOfKept(await databaseOfFile())
}

/** The name of a schema that no test has used. The first ones are migrated. */
export async function freshSchema(): Promise<string> {
  const database = await currentDatabase()
  database.schemas += 1
  return schemaOf(database.schemas)
}

/** A schema without rows that no other test uses now. */
export async function takeSchema(): Promise<TestSchema> {
  const state = { isClosed: false, hasPassed: false }
  try {
    onTestFinished(({ task }) => void (state.hasPassed = task.result?.state === 'pass'))
  } catch {
    // In `beforeAll` the schema stays in use until the file ends.
  }
  const database = await currentDatabase()
  return withClient(database, async (client) => {
    const sessions = await otherSessions(client)
    const reused = await reuseSchema(database, client, sessions)
    const name = reused?.name ?? (await freshSchema())
    const isMigrated = Number(name.slice(2)) <= SCHEMAS
    if (isMigrated) {
      const fingerprint = reused?.fingerprint ?? (await schemaFingerprint(client, name))
      database.reusable.set(name, Object.assign(state, { fingerprint, sessions }))
    }
    return { name, isMigrated, release: () => void (state.isClosed = true) }
  })
}

async function reuseSchema(
  { reusable }: SharedDatabase,
  client: Client,
  sessions: readonly number[],
): Promise<{ readonly name: string; readonly fingerprint: string } | undefined> {
  // The most recent one has the most cached plans.
  for (const [name, earlier] of [...reusable].toReversed()) {
    const isIdle = sessions.every((pid) => earlier.sessions.includes(pid))
    if (!earlier.isClosed || !earlier.hasPassed || !isIdle) continue
    if (reusable.get(name) !== earlier) continue
    reusable.delete(name)
    const fingerprint = await schemaFingerprint(client, name).catch(() => 'dropped')
    if (fingerprint !== earlier.fingerprint) continue
    const hasChanged = await emptySchema(client, name)
    return { name, fingerprint: hasChanged ? await schemaFingerprint(client, name) : fingerprint }
  }
  return undefined
}

// Files run one after the other in a process. The next one keeps the database if the last has left nothing in it.
function currentDatabase(): Promise<SharedDatabase> {
  const file = expect.getState().testPath
  if (current === undefined || current.file !== file)
    current = { file, database: keepOrReplace(current?.database) }
  return current.database
}

async function keepOrReplace(previous?: Promise<SharedDatabase>): Promise<SharedDatabase> {
  const last = await previous?.catch(() => undefined)
  const isKept = last !== undefined && (await isUntouched(last).catch(() => false))
  await endKeptClients(isKept ? MAX_IDLE_PER_KEY : 0)
  if (isKept) {
    for (const each of last.reusable.values())
      Object.assign(each, { isClosed: true, hasPassed: true })
    return last
  }
  await last?.drop()
  const database = await freshDatabase(TEMPLATE)
  const fingerprint = await withClient(database, databaseFingerprint)
  return { ...database, fingerprint, schemas: 0, reusable: new Map() }
}

function isUntouched(database: SharedDatabase): Promise<boolean> {
  return withClient(database, async (client) => {
    if (database.schemas - database.reusable.size > SCHEMAS / 2) return false
    if (database.schemas > SCHEMAS) return false
    // A server process ends a moment after its connection.
    if ((await otherSessions(client)).length > 0) await pause(50)
    if ((await otherSessions(client)).length > 0) return false
    return (await databaseFingerprint(client)) === database.fingerprint
  })
}

/** Sessions of the database that are not kept for reuse. */
async function otherSessions(client: Client): Promise<readonly number[]> {
  const { rows } = await client.query<{ pid: number }>(
    `select pid from pg_stat_get_activity(null)
     where datid = (select oid from pg_database where datname = current_database())
       and backend_type = 'client backend' and pid <> pg_backend_pid()`,
  )
  const kept = keptProcessIds()
  return rows.map(({ pid }) => pid).filter((pid) => !kept.has(pid))
}

async function withClient<T>(
  { url }: FreshDatabase,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  // With a name, the connection keeps its prepared statements.
  const config = { connectionString: url, application_name: 'test fixtures' }
  const client = await keptClient(config)
  try {
    return await work(client)
  } finally {
    await keepClient(client, config)
  }
}
