import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { exportMigrations } from '../../../src/database/migrate/migration-export.ts'
import { migrateUp } from '../../../src/database/migrate/migrate.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { freshDatabase } from '../../support/database.ts'
import { DEFAULT_TEMPLATE } from '../../support/migrated-template.ts'
import { sessionOn } from '../../support/migrated.ts'
import { runSql } from '../../support/sql.ts'

// Records the setting that Citus would see at each DDL command, since there is no Citus here.
const WATCH = `
create table public.settings (propagation text);
create function public.tell() returns event_trigger language plpgsql as $$
begin
  insert into public.settings values (current_setting('citus.enable_ddl_propagation', true));
end $$;
create event trigger tell on ddl_command_end execute function public.tell()`

async function watched() {
  const database = await freshDatabase()
  await runSql(database.url, WATCH)
  const settings = (): Promise<unknown> =>
    runSql(database.url, 'select distinct propagation from public.settings')
  return { ...database, settings }
}

test(
  'on a node of Citus the objects of the migrations stay on that node',
  { tags: ['slow'] },
  async () => {
    await using database = await watched()
    await using session = await sessionOn(database.url)

    await migrateUp(session, createNamespace())

    expect(await database.settings()).toEqual([{ propagation: 'off' }])
  },
)

test(
  'exported migrations do the same, and do not affect later objects of their tool',
  { tags: ['slow'] },
  async () => {
    await using database = await watched()
    const directory = await mkdtemp(join(tmpdir(), 'millrace-'))
    const files = await exportMigrations(directory, createNamespace())
    const texts = await Promise.all(files.map((path) => readFile(path, 'utf8')))
    await rm(directory, { recursive: true })

    await runSql(
      database.url,
      `begin; ${texts.join('')}; create temporary table before_mine as select * from public.settings;
     truncate public.settings; create table public.mine (id int); commit`,
    )

    const before = 'select distinct propagation from public.settings'
    expect(await runSql(database.url, before)).toEqual([{ propagation: '' }])
  },
)

test('migrate up refuses a namespace that was distributed and has no shards, as after pg_dump', async () => {
  await using database = await freshDatabase(DEFAULT_TEMPLATE)
  await using session = await sessionOn(database.url)
  await session.execute('update millrace.migrations set compatible_from = id where id = 71')

  await expect(migrateUp(session, createNamespace())).rejects.toThrow('no longer has its shards')
})
