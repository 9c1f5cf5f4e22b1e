import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { hideQueryValues, hideQueryValuesInStack } from '../../../src/core/query-errors.ts'
import { defineJob } from '../../../src/index.ts'
import { run } from '../../support/application.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { ENDED, hide, openLogged } from './changed-library.ts'

// CI has no time for libraries.long.test.ts. These are the cases in which a changed ORM would break a guarantee silently.
const folder = mkdtempSync(join(tmpdir(), 'millrace-internals-'))
const load = createRequire(join(folder, 'package.json'))
const SECRET = 'ada@example.com'
const ship = defineJob('ship')

beforeAll(() => {
  cpSync(new URL('internals', import.meta.url), folder, { recursive: true })
  // Prisma would check for updates, and download an engine that is not needed.
  const env = { CHECKPOINT_DISABLE: '1', PRISMA_SCHEMA_ENGINE_BINARY: process.execPath }
  const options = { cwd: folder, env }
  run('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], options)
  run(process.execPath, ['node_modules/prisma/build/index.js', 'generate'], options)
})
afterAll(() => rmSync(folder, { recursive: true }))

/** What a viewer without access to payloads sees of an error that contains the secret. */
function visibleText(error: Error): string {
  expect(error.message).toContain(SECRET)
  return hideQueryValues(error.message) + hideQueryValuesInStack(error.stack ?? '', error)
}

test('the versions are those of the support page', () => {
  const supported = readFileSync(new URL('../../libraries/package.json', import.meta.url), 'utf8')
  expect(JSON.parse(supported).dependencies).toMatchObject(load('./package.json').dependencies)
})

describe.each(['drizzle-orm', 'drizzle-orm-1'])('%s', (name) => {
  function connect(connectionString: string) {
    // Drizzle 1 prints values only on request.
    const db = load(`${name}/node-postgres`).drizzle({
      connection: { connectionString, max: 1 },
      paramsInErrors: true,
    })
    onTestFinished(() => db.$client.end())
    return db
  }

  test('the values of a failed query are hidden', async () => {
    const failing = connect(await databaseOfFile()).execute(load(name).sql`select no(${SECRET})`)
    const failure = await failing.catch((error: Error) => error)
    expect(visibleText(failure)).not.toContain(SECRET)
  })

  test('a worker warns only if it does not know the wording of an error', async () => {
    const { mill, url, warnings } = await openLogged()
    const failing = connect(url).execute(load(name).sql`select no(${SECRET})`)
    const error: Error = await failing.catch((caught: Error) => caught)
    async function fail(): Promise<readonly string[]> {
      await mill.enqueue(ship)
      const handler = vi.fn<() => Promise<void>>().mockRejectedValue(error)
      const worker = mill.worker().handle(ship, handler)
      await worker.start()
      await vi.waitUntil(() => handler.mock.calls.length > 0, 60_000)
      await worker.stop()
      return warnings.filter((warning) => warning.includes('version of Drizzle'))
    }
    expect(await fail()).toEqual([])
    const { message } = error
    error.message = `order ${SECRET}: ${message}`
    expect(await fail()).toEqual([])
    error.message = message
    error.message = error.message.replace('params:', 'values:')
    expect(await fail()).toHaveLength(1)
  })

  test('a late call does not join the next transaction of its connection', async () => {
    const { mill, url, warnings } = await openLogged()
    const db = connect(url)
    const late = await db.transaction(async (tx: never) => {
      await mill.in(tx).enqueue(ship)
      return mill.in(tx)
    })
    await db.transaction(() => expect(late.enqueue(ship)).rejects.toThrow(ENDED))
    expect((await mill.jobs.count()).value).toBe(1)
    expect(warnings).toEqual([])
  })
})

test.each(['colorless', 'pretty'])(
  "the values in Prisma's %s errors are hidden",
  async (errorFormat) => {
    const { PrismaPg } = load('@prisma/adapter-pg')
    const { PrismaClient } = load('./client')
    const adapter = new PrismaPg({ connectionString: await databaseOfFile() })
    const prisma = new PrismaClient({ adapter, errorFormat })
    onTestFinished(() => prisma.$disconnect())
    const failure = await prisma.order
      .create({ data: { id: SECRET } })
      .catch((error: Error) => error)
    expect(visibleText(failure)).not.toContain(SECRET)
  },
)

test.each([
  ['not null', 'update users set name = null'],
  ['check', "update users set name = ''"],
  ['unique', "insert into users (name, email) select 'b', email from users"],
  ['exclusion', "insert into users (name, alias) select 'b', alias from users"],
  ['foreign key', "update users set parent = email || '.org'"],
])("the values in MikroORM's error for a %s constraint are hidden", async (_name, statement) => {
  const orm = await load('@mikro-orm/postgresql').MikroORM.init({
    clientUrl: await databaseOfFile(),
    discovery: { warnWhenNoEntities: false },
  })
  onTestFinished(() => orm.close())
  const failure = await orm.em
    .execute(
      `create temporary table users (
        name text not null check (name <> ''), email text unique, alias text, parent text references users (email),
        exclude (lower(alias) with =)
      );
      insert into users values ('a', '${SECRET}', E').\\n${SECRET}');
      ${statement}`,
    )
    .catch((error: Error) => error)
  expect(visibleText(failure)).not.toContain(SECRET)
})

async function createRunner(url: string) {
  const { DataSource } = load('typeorm')
  const source = await new DataSource({ type: 'postgres', url }).initialize()
  onTestFinished(() => source.destroy())
  return source.createQueryRunner()
}

describe('TypeORM', () => {
  test('an enqueue behind a queued rollback is rejected', async () => {
    const { mill, url, warnings } = await openLogged()
    const runner = await createRunner(url)
    await runner.startTransaction()
    await mill.in(runner.manager).enqueue(ship)
    const ending = runner.rollbackTransaction()
    await expect(mill.in(runner.manager).enqueue(ship)).rejects.toThrow(ENDED)
    await ending
    expect((await mill.jobs.count()).value).toBe(0)
    expect(warnings).toEqual([])
  })

  test('a runner without its connection causes a warning, unless it has yet to connect', async () => {
    const { mill, url, warnings } = await openLogged()
    const runner = await createRunner(url)
    const starting = runner.startTransaction()
    mill.in(runner)
    await starting
    expect(warnings).toEqual([])
    mill.in(hide(runner, 'databaseConnection'))
    await runner.rollbackTransaction()
    expect(warnings).toEqual([expect.stringContaining('databaseConnection')])
  })
})
