import { cpSync, mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { defineHandlers, defineJob, migrations, open, typed } from 'millrace'
import { PGlite } from 'pglite-0.5'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createEngine } from '../../../src/database/connect.ts'
import { freshDatabase } from '../../support/database.ts'
import { memoryFolder } from '../../support/memory-folder.ts'
import { warningsInto } from '../../support/warnings.ts'
import { conformance } from './conformance.ts'
import { createPostgresql18Directory } from './postgresql-18.ts'
import { fileError, interceptFiles } from './power-cut/file-calls.ts'
import { preparedConformance } from './prepared-conformance.ts'

const folder = realpathSync(mkdtempSync(join(memoryFolder() ?? tmpdir(), 'millrace-formats-')))
const original = join(folder, 'original')
const mail = defineJob('mail', { input: typed<string>() })
const order = defineJob('order', { signals: { paid: typed<number>() }, result: typed<string>() })
const handlers = defineHandlers().handle(order, async (_input, run) => {
  const reservedIn = await run.step('reserve', () => run.number)
  return `reserved in run ${reservedIn}, paid ${await run.waitFor('paid')}`
})
let waitingId: string

beforeAll(async () => {
  await createPostgresql18Directory(original)
  await using database = await PGlite.create(original)
  await using mill = await open(database, { migrate: 'auto' })
  waitingId = (await mill.enqueue(order)).id
  await mill.worker().use(handlers).run({ until: 'idle' })
})
afterAll(() => rmSync(folder, { recursive: true }))

/** A directory of PostgreSQL 18 with a workflow that waits for a signal. */
function earlierDirectory(): string {
  const directory = mkdtempSync(join(folder, 'data-'))
  cpSync(original, directory, { recursive: true })
  return directory
}

function majorOf(directory: string): string {
  return readFileSync(join(directory, 'PG_VERSION'), 'utf8').trim()
}

async function expectWorkflowToFinish(database: string | PGlite): Promise<void> {
  const warnings: string[] = []
  await using mill = await open(database, { logger: warningsInto(warnings) })
  await mill.signal(order, waitingId, 'paid', 12)
  await mill.worker().use(handlers).run({ until: 'idle' })
  expect(await mill.jobs.get(waitingId)).toMatchObject({ result: 'reserved in run 1, paid 12' })
  // Millrace warns if PGlite lacks an internal for syncing, locking or vacuuming.
  expect(warnings).toEqual([])
}

test('a directory of PostgreSQL 18 opens, finishes its workflow and keeps its format', async () => {
  const directory = earlierDirectory()
  await expectWorkflowToFinish(directory)
  expect(majorOf(directory)).toBe('18')
})

test('a new directory has PostgreSQL 19, and starts from the packed database', async () => {
  const directory = join(folder, 'new')
  await using engine = await createEngine(directory, { durable: false })
  expect(await engine.startWithTables?.()).toBe(true)
  expect(majorOf(directory)).toBe('19')
})

// The other tests of the embedded database run on the current PGlite.
describe('on PGlite 0.5', { tags: ['slow'] }, () => {
  conformance(async () => {
    const engine = await createEngine(earlierDirectory(), { durable: false })
    return { engine, close: () => engine.close() }
  })

  describe('prepared statements', () => {
    preparedConformance(() => createEngine(earlierDirectory(), { durable: false }))
  })

  test("the caller's instance locks its directory, joins transactions and finishes the workflow", async () => {
    const directory = earlierDirectory()
    await using database = await PGlite.create(directory)
    await expectWorkflowToFinish(database)
    await using mill = await open(database)
    await expect(open(directory)).rejects.toThrow('has this embedded database open')
    await database.transaction(async (tx) => {
      await mill.in(tx).enqueue(mail, 'rolled back')
      await tx.rollback()
    })
    expect((await mill.jobs.count({ kind: mail })).value).toBe(0)
  })

  test('a copy to a server finishes the workflow', async () => {
    await using server = await freshDatabase()
    const from = earlierDirectory()
    await migrations(server.url).copy({ from })
    await expectWorkflowToFinish(server.url)
    expect(majorOf(from)).toBe('18')
  })

  test.each([
    ['sync', 'EIO'],
    ['write', 'EDQUOT'],
  ])('a %s that fails with %s fails the commit, and the directory reopens', async (call, code) => {
    const directory = earlierDirectory()
    let isFailing = false
    using _interception = interceptFiles(directory, (each, path) => {
      if (isFailing && each === call && path.includes('pg_wal')) throw fileError(code, call)
    })
    const mill = await open(directory, { logger: false })
    isFailing = true
    await expect(mill.enqueue(mail, 'lost')).rejects.toThrow(`has stopped (${code}`)
    isFailing = false
    await mill.close()
    await using reopened = await open(directory, { logger: false })
    expect((await reopened.jobs.get(waitingId))?.state).toBe('pending')
  })

  test('maintenance freezes every database, including the templates', async () => {
    const directory = earlierDirectory()
    {
      await using database = await PGlite.create(directory)
      await database.exec(
        'do $$ begin for i in 1..11000 loop perform pg_current_xact_id(); commit; end loop; end $$',
      )
    }
    {
      await using mill = await open(directory, { durable: false })
      await mill.enqueue(mail, 'starts a pass')
    }
    await using database = await PGlite.create(directory)
    const { rows } = await database.query('select from pg_database where age(datfrozenxid) > 10000')
    expect(rows).toEqual([])
  })
})
