import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test } from 'vitest'
import { readOtherTables } from '../../../src/database/copy/tables.ts'
import { startPglite } from '../../../src/database/drivers/pglite/start-pglite.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { releasedMigrations } from '../../../src/database/migration-files.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { defineJob, defineOutbox, migrations, open, typed } from '../../../src/index.ts'
import { millrace } from '../../support/command-line.ts'
import { freshDatabase } from '../../support/database.ts'
import { sessionOn } from '../../support/migrated.ts'
import { createRole } from '../../support/roles.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'

const folder = mkdtempSync(join(tmpdir(), 'millrace-copy-'))
afterAll(() => rmSync(folder, { recursive: true }))

const order = defineJob('order', { signals: { paid: typed<number>() } })
const webhooks = defineOutbox('webhooks', {
  message: typed<number>(),
  key: () => 'one',
  onDead: 'continue',
})
const PAYLOAD = String.raw`{ "b": 1.0e2,"b":12345678901234567890123, "a":"\u0000\ud800 😀" }`

const CONTENTS = `
select tablename::text as name, query_to_xml(format(
  'select md5(string_agg(t::text, %L order by t::text collate "C")) from millrace.%I t', '', tablename
), false, true, '')::text as content
from pg_tables
where schemaname = 'millrace' and tablename not in ('migrations', 'throttles', 'notes', 'relay_leases')
  and (select set_config('TimeZone', 'UTC', true)) is not null
union all
select sequencename::text, last_value::text from pg_sequences
union all
select tgname::text, tgenabled::text from pg_trigger
order by 1`

// Fails the first commit that updates the history: the copy on the target, and its confirmation on the source.
const FAIL_ONCE = `
create sequence public.attempts;
create function public.fail_once() returns trigger language plpgsql as $$
begin
  if nextval('public.attempts') = 1 then raise 'commit failed'; end if;
  return null;
end $$;
create constraint trigger fail_once after update on millrace.migrations
  initially deferred for each row execute function public.fail_once()`

const countJobs = async (url: string): Promise<number> =>
  (await runSql(url, 'select id from millrace.jobs')).length

describe('a copy of an embedded directory', { tags: ['slow'], timeout: 120_000 }, () => {
  test('is exact, needs no superuser, and continues workflows and outboxes', async () => {
    const from = join(folder, 'exact')
    const { database: source } = await startPglite({
      directory: from,
      withTables: true,
      durable: false,
    })
    const effects: unknown[] = []
    const startWorker = (mill: Awaited<ReturnType<typeof open>>) =>
      mill
        .worker()
        .handle(order, async (_input, run) => {
          await run.step('charge', () => effects.push('charge'))
          await run.waitFor('paid')
        })
        .start()
    const first = await open(source, { logger: false })
    const { id } = await first.enqueue(order)
    await startWorker(first)
    await until(async () => effects.length > 0 && (await first.jobs.get(id))?.state === 'pending')
    for (const n of [1, 2, 3]) await first.send(webhooks, n)
    await first.close()
    await source.query(`select millrace.enqueue('raw', $1::text::json)`, [PAYLOAD])
    await source.exec(`
      create table millrace.notes (id int);
      insert into millrace.throttles values ('', '1', 'infinity', '900'), ('a', 'b', 'infinity', 'c');
      insert into millrace.carries select n, to_json(repeat('x', 2200000)) from generate_series(1, 3) n;
      insert into millrace.former_children select n, n, false from generate_series(1, 5001) n;
      select setval('millrace.signals_id_seq', 500)`)
    const { rows: contents } = await source.query(CONTENTS)
    await source.close()
    await using target = await freshDatabase()
    await using owner = await createRole(target, 'owner')
    await runSql(target.url, `create schema millrace authorization ${owner.name}`)

    const steps: number[] = []
    const result = await migrations(owner.url).copy({
      from,
      onProgress: ({ copied }) => void steps.push(copied),
    })

    expect(result).toEqual({
      rows: steps.at(-1),
      alreadyCopied: false,
      otherTables: ['millrace.notes'],
    })
    // The three carries exceed one batch.
    expect(steps.slice(0, 3)).toEqual([0, 2, 3])
    expect(await runSql(target.url, CONTENTS)).toEqual(contents)
    expect(await runSql(target.url, 'select kind from millrace.throttles')).toEqual([{ kind: 'a' }])
    await using mill = await open(owner.url, { logger: false })
    await mill.signal(order, id, 'paid', 1)
    await startWorker(mill)
    expect((await mill.jobs.wait(id)).state).toBe('completed')
    await mill.send(webhooks, 4)
    await mill
      .worker()
      .deliver(webhooks, (n) => void effects.push(n))
      .start()
    await until(() => effects.includes(4))
    expect(effects).toEqual(['charge', 1, 2, 3, 4])
  })

  test('is never usable on both sides, and a repeated call finishes it', async () => {
    const from = join(folder, 'interrupted')
    const { database: source } = await startPglite({
      directory: from,
      withTables: true,
      durable: false,
    })
    const first = await open(source)
    const { id } = await first.enqueue(order)
    await first.close()
    await source.exec(FAIL_ONCE)
    await source.close()
    await using target = await freshDatabase()
    await using other = await freshDatabase()
    await using tables = migrations(target.url)
    await tables.up()
    await runSql(target.url, FAIL_ONCE)

    // Between the mark and the commit.
    await expect(tables.copy({ from })).rejects.toThrow('Keep the directory, and repeat the copy')
    expect(await countJobs(target.url)).toBe(0)
    await expect(open(from)).rejects.toThrow('was interrupted')
    await expect(migrations(other.url).copy({ from })).rejects.toThrow('may have committed')

    // Between the commit and its confirmation.
    await expect(tables.copy({ from })).rejects.toThrow('commit failed')
    expect(await countJobs(target.url)).toBe(1)

    // The server has run and pruned the job since.
    await runSql(target.url, 'truncate millrace.jobs, millrace.ready, millrace.rollups')
    const command = ['migrate', 'copy', '--from', from]
    const repeated = await millrace([...command, '--database', target.url, '--json'])
    expect(JSON.parse(repeated.out)).toEqual({ rows: 0, alreadyCopied: true, otherTables: [] })
    expect(await countJobs(target.url)).toBe(0)
    await expect(open(from)).rejects.toThrow('was copied to a server')

    expect((await millrace([...command, '--undo'])).code).toBe(0)
    await runSql(target.url, `select millrace.enqueue('other', '1')`)
    await expect(tables.copy({ from })).rejects.toThrow('it has rows in jobs, ready')
    await using mill = await open(from)
    expect((await mill.jobs.get(id))?.state).toBe('pending')
  })

  test("does not list a table that a pending migration drops as the application's", async () => {
    await using database = await freshDatabase()
    await using session = await sessionOn(database.url)
    const namespace = createNamespace()
    await migrateUp(session, namespace, { migrations: (await releasedMigrations()).slice(0, 96) })
    await session.execute('create table millrace.notes as table millrace.legacy_limits')

    expect(await readOtherTables(session, namespace)).toEqual(['millrace.notes'])
  })

  test('supports everything that the migrations create', async () => {
    await using database = await freshDatabase()
    await using tables = migrations(database.url)
    await tables.up()
    const special = await runSql(
      database.url,
      `select conname as name from pg_constraint where contype = 'f'
       union all
       select relname from pg_class c
       where relnamespace = 'millrace'::regnamespace and (
         relkind in ('p', 'm')
         or relkind = 'S' and not exists (select from pg_depend where objid = c.oid and deptype in ('a', 'i'))
         or relkind = 'r' and relpersistence = 'p' and exists (
           select from pg_attribute
           where attrelid = c.oid and attnum > 0
             and (attname ~ 'transaction|xid' or atttypid::regtype::text ~ '^(xid|oid|reg|pg_)')
         )
       )`,
    )
    expect(special).toEqual([{ name: 'deferred_cancels' }])
  })
})

test('a wrong source or target is refused, and no directory is created', async () => {
  await using target = await freshDatabase()
  const from = join(folder, 'missing')
  const tables = migrations(target.url)
  await expect(tables.copy({ from })).rejects.toThrow('there is no embedded database')
  await expect(migrations(from).undoCopy()).rejects.toThrow('there is no embedded database')
  await expect(migrations(from).copy({ from })).rejects.toThrow('a copy goes to a server')
  for (const wrong of ['data', 'memory:', target.url])
    await expect(tables.copy({ from: wrong })).rejects.toThrow('written as a path')
  expect(existsSync(from)).toBe(false)
})
