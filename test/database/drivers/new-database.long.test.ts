import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { PGlite } from '@electric-sql/pglite'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { migrations, open } from 'millrace'
import type { NewDatabase } from '../../../src/database/drivers/pglite/new-database.ts'
import { readNewDatabase } from '../../../src/database/drivers/pglite/new-database.ts'
import { startPglite } from '../../../src/database/drivers/pglite/start-pglite.ts'
import { createTrial } from './power-cut/trial.ts'

// Files before this one may have loaded what imports the module; this one's shall import the mock.
vi.hoisted(() => vi.resetModules())
// What the build packed, unless a test has something else in its place.
vi.mock('../../../src/database/drivers/pglite/new-database.ts', { spy: true })

type Rows = readonly Readonly<Record<string, unknown>>[]

let directory: string

beforeEach(() => {
  directory = join(mkdtempSync(join(tmpdir(), 'millrace-new-')), 'data')
})
afterEach(() => {
  vi.mocked(readNewDatabase).mockReset()
  rmSync(join(directory, '..'), { recursive: true })
})

async function rowsIn(location: string, text: string): Promise<Rows> {
  const { database } = await startPglite({ directory: location, durable: false })
  try {
    return (await database.query<Readonly<Record<string, unknown>>>(text)).rows
  } finally {
    await database.close()
  }
}

test('the build packed a new database with the migrations of this release', async () => {
  expect(await readNewDatabase(true)).toMatchObject({ hasTables: true })
})

describe('a new embedded database', () => {
  // Everything that PostgreSQL keeps about the schema, with names in place of its numbers.
  const CATALOGUE = `
    select c.oid::regclass::text as name, c.relkind::text, c.reloptions, c.relacl::text, c.relreplident::text,
      pg_get_viewdef(c.oid) as view, pg_get_indexdef(c.oid) as index, obj_description(c.oid, 'pg_class') as comment,
      (select json_agg(json_build_array(a.attname, format_type(a.atttypid, a.atttypmod), a.attnotnull, a.attcollation,
          a.attstorage, a.attcompression, a.attstattarget, a.attidentity, a.attgenerated,
          pg_get_expr(d.adbin, d.adrelid), col_description(c.oid, a.attnum)) order by a.attnum)
        from pg_attribute a left join pg_attrdef d on d.adrelid = c.oid and d.adnum = a.attnum
        where a.attrelid = c.oid and a.attnum > 0) as columns,
      (select json_agg(json_build_array(k.conname, pg_get_constraintdef(k.oid)) order by k.conname)
        from pg_constraint k where k.conrelid = c.oid) as constraints,
      (select json_agg(pg_get_triggerdef(t.oid) order by t.tgname)
        from pg_trigger t where t.tgrelid = c.oid and not t.tgisinternal) as triggers
    from pg_class c where c.relnamespace = 'millrace'::regnamespace
    union all
    select p.oid::regprocedure::text, 'function', null, p.proacl::text, null,
      pg_get_functiondef(p.oid), null, obj_description(p.oid, 'pg_proc'), null, null, null
    from pg_proc p where p.pronamespace = 'millrace'::regnamespace
    order by 1, 2`
  const HISTORY =
    'select id, name, checksum, compatible_from, release from millrace.migrations order by id'

  test('has the same tables and history as after running the migrations', async () => {
    const startedAt = Date.now()
    await (await open(directory, { logger: false })).close()
    const migrated = join(directory, '..', 'migrated')
    await using tables = migrations(migrated)
    expect((await tables.up()).applied.length).toBeGreaterThan(12)
    await tables.close()

    for (const text of [CATALOGUE, HISTORY]) {
      const rows = await rowsIn(directory, text)
      expect(rows.length).toBeGreaterThan(12)
      expect(rows).toEqual(await rowsIn(migrated, text))
    }
    const ages =
      'select distinct extract(epoch from applied_at)::float8 * 1000 as at from millrace.migrations'
    const [row, ...others] = await rowsIn(directory, ages)
    expect(Number(row?.['at'])).toBeGreaterThan(startedAt - 1_000)
    expect(others).toEqual([])
  })

  test('has the encoding, collation and settings of a database created by PGlite', async () => {
    const settings = `
      select name, setting from pg_settings
      union all
      select datname, concat_ws(' ', pg_encoding_to_char(encoding), datlocprovider, datcollate, datctype, datlocale)
      from pg_database
      union all
      select 'system', count(*)::text from pg_proc
      order by 1`
    const overrides = ['-c', 'shared_buffers=16MB', '-c', 'log_startup_progress_interval=0']
    const startParams = [...PGlite.defaultStartParams, ...overrides]
    const own = await PGlite.create({ startParams })
    const { rows } = await own.query(settings)
    await own.close()
    expect(await rowsIn(directory, settings)).toEqual(rows)
  })

  test('has nothing of Millrace if the caller wants another schema or no migration', async () => {
    const schemas =
      "select nspname from pg_namespace where nspname !~ '^pg_|^information_schema$' order by 1"
    await expect(open(directory, { migrate: 'check' })).rejects.toThrow('has no schema "millrace"')
    expect(await rowsIn(directory, schemas)).toEqual([{ nspname: 'public' }])
    const other = join(directory, '..', 'other')
    await (await open(other, { schema: 'jobs', logger: false })).close()
    expect(await rowsIn(other, schemas)).toEqual([{ nspname: 'jobs' }, { nspname: 'public' }])
  })

  test('is created again if a process died while creating it', async () => {
    await (await open(directory, { logger: false })).close()
    rmSync(join(directory, 'PG_VERSION'))
    writeFileSync(join(directory, 'base', '5', '1259'), 'half')
    writeFileSync(join(directory, 'notes.txt'), 'mine')
    await using mill = await open(directory, { logger: false })
    expect((await mill.jobs.stats()).queues).toEqual([])
    expect(existsSync(join(directory, 'notes.txt'))).toBe(true)
  })

  test('is created by PGlite if the packed one is for another version of PostgreSQL', async () => {
    const packed = await readNewDatabase(true)
    if (packed === undefined) throw new Error('nothing was packed')
    vi.mocked(readNewDatabase).mockResolvedValue(ofAnotherVersion(packed))
    for (const location of [directory, 'memory:']) {
      await using mill = await open(location, { logger: false })
      expect((await mill.jobs.stats()).queues).toEqual([])
    }
  })
})

test('a directory that PGlite creates survives power cuts too', async () => {
  vi.mocked(readNewDatabase).mockResolvedValueOnce(undefined)
  using trial = createTrial(1)
  const mill = await trial.cutDuring(3, () => trial.open())
  await trial.enqueue(mill)
  trial.cutNow('nothing')
  await mill.close()
  expect(await trial.verify()).toEqual({ cuts: 4, problems: [] })
})

function ofAnotherVersion(packed: NewDatabase): NewDatabase {
  const files = packed.files.map((file) =>
    file.path === 'PG_VERSION' ? { ...file, content: Buffer.from('17\n') } : file,
  )
  return { ...packed, files }
}

test('a directory keeps its own setting for shared buffers', async () => {
  const buffers = "select current_setting('shared_buffers') as buffers"
  expect(await rowsIn(directory, buffers)).toEqual([{ buffers: '16MB' }])
  await rowsIn(directory, "alter system set shared_buffers = '24MB'")
  expect(await rowsIn(directory, buffers)).toEqual([{ buffers: '24MB' }])
})
