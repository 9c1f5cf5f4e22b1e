import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { exportMigrations } from '../../../src/database/migrate/migration-export.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { defineJob, defineOutbox, open, typed } from '../../../src/index.ts'
import type { Mill } from '../../../src/index.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { setup } from '../../support/mill.ts'
import { createRole } from '../../support/roles.ts'

const order = defineJob('order', {
  input: typed<string>(),
  dedup: { key: (key) => key, scope: 'pending' },
  signals: { paid: typed<number>() },
})
const mails = defineOutbox('mails', {
  message: typed<string>(),
  key: (key) => key,
  onDead: 'continue',
})

async function writeAll(mill: Mill, sql: Client, key: string): Promise<void> {
  const { id, outcome } = await mill.in(sql).enqueue(order, key)
  expect(outcome).toBe('inserted')
  expect(await mill.in(sql).signal(order, id, 'paid', 1)).toEqual({ matched: 1, applied: 1 })
  await mill.in(sql).send(mails, key)
}

const key = (input: string): string => input
const KEYED = [
  { key },
  { key, scope: 'live', rerun: true } as const,
  { key, scope: 'record' } as const,
  { key, throttle: '1h' } as const,
].map((dedup, n) =>
  defineJob(`keyed-${n}`, { input: typed<string>(), dedup, keep: { completed: '7d' } }),
)

/** A new key and a duplicate for each rule, as a single job and as a list. */
const KEYED_CALLS = KEYED.flatMap((kind) => {
  const one = (mill: Mill, sql: Client, key: string) => mill.in(sql).enqueue(kind, key)
  const many = (mill: Mill, sql: Client, key: string) =>
    mill.in(sql).enqueueMany(kind, [`${key} in a list`])
  return [one, one, many, many]
})
const CALLS = [writeAll, ...KEYED_CALLS]

/** The pages that the session has read from each table and index, and not yet reported. */
async function pagesRead(sql: Client, schema: string): Promise<Map<string, number>> {
  const { rows } = await sql.query<{ name: string; pages: number }>(
    `select relname as name, pg_stat_get_xact_blocks_fetched(oid)::int as pages
     from pg_class where relnamespace = $1::regnamespace`,
    [schema],
  )
  return new Map(rows.map(({ name, pages }) => [name, pages]))
}

test.each(['analyze', 'vacuum analyze'])(
  'plans that an application connection cached after %s of empty tables do not scan them later',
  { tags: ['slow'] },
  async (command) => {
    await using t = await setup()
    const sql = await t.session()
    await sql.query(`${command} jobs, ready, leases, finished, journal, signals, throttles`)
    await sql.query('begin')
    // Keeps autovacuum from discarding the plans.
    await sql.query('lock jobs, ready, signals, journal, throttles in share update exclusive mode')
    for (let n = 0; n < 8; n += 1) for (const call of CALLS) await call(t.mill, sql, `early-${n}`)
    const keys = Array.from({ length: 10_000 }, (_, n) => `backlog-${n}`)
    const jobs = await t.mill.enqueueMany(order, keys)
    await t.mill.signal(
      order,
      jobs.map(({ id }) => id),
      'paid',
      1,
    )
    const some = keys.slice(0, 2_000)
    for (const kind of KEYED) await t.mill.enqueueMany(kind, [...some, ...some])

    for (const [index, call] of CALLS.entries()) {
      const before = await pagesRead(sql, t.schema)
      await call(t.mill, sql, 'late')
      const after = await pagesRead(sql, t.schema)
      const scanned = [...after].filter(([name, pages]) => pages - (before.get(name) ?? 0) > 35)
      expect(scanned, `call ${index}`).toEqual([])
    }
    await sql.query('rollback')
  },
)

test('the planner settings of the functions do not stay in the transaction', async () => {
  await using t = await setup()
  const sql = await t.session()
  await sql.query('begin')
  await writeAll(t.mill, sql, 'a')
  const { rows } = await sql.query(
    `select current_setting('enable_seqscan') as seqscan, current_setting('plan_cache_mode') as mode`,
  )
  await sql.query('rollback')
  expect(rows).toEqual([{ seqscan: 'on', mode: 'auto' }])
})

test(
  'a role of release 0.3.0 needs no new grant, even if new functions are private',
  { tags: ['slow'] },
  async () => {
    const namespace = createNamespace()
    const migrations = await releasedMigrations()
    await using database = await freshDatabase()
    await using owner = await sessionOn(database.url)
    await owner.execute('alter default privileges revoke execute on functions from public')
    await migrateUp(owner, namespace, { migrations: migrations.slice(0, 71) })
    await using app = await createRole(database, 'app')
    await app.grantAsReleased(namespace)
    const directory = await mkdtemp(join(tmpdir(), 'millrace-export-'))
    onTestFinished(() => rm(directory, { recursive: true }))
    for (const path of (await exportMigrations(directory, namespace)).slice(71))
      await owner.execute(await readFile(path, 'utf8'))

    await using mill = await open(app.url, { migrate: 'check', logger: false })
    const sql = new Client(app.url)
    await sql.connect()
    await using _ = { [Symbol.asyncDispose]: () => sql.end() }
    await sql.query('begin')
    for (const call of CALLS) await call(mill, sql, 'a')
    expect(await sql.query('commit')).toMatchObject({ command: 'COMMIT' })
  },
)
