import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { open } from '../../src/index.ts'
import { freshDatabase } from '../support/database.ts'
import { startScramServer } from '../support/scram-server.ts'
import { runSql } from '../support/sql.ts'
import { isShortRun } from '../support/short-run.ts'
import { asJestSetup, migrateApplication } from './crash-setup.ts'
import { installProject, type Project } from './project.ts'
import { snippet } from './snippet.ts'

const FILES = ['app.module', 'jobs', 'signup.controller', 'mail.service', 'signup.spec']
const TSC_FLAGS =
  '--experimentalDecorators --emitDecoratorMetadata --strict --skipLibCheck --module nodenext'

/** Adds the files of the guide to a project of `nest new`, builds it, and runs its tests. */
async function testNewProject(
  project: Project,
  type: 'cjs' | 'esm',
  flags: string = '',
): Promise<string> {
  await project.run(`nest new ${type} --skip-install --skip-git --package-manager npm ${flags}`)
  symlinkSync('../node_modules', join(project.folder, type, 'node_modules'))
  for (const name of FILES) {
    const code = snippet('nestjs.md', `examples/nestjs/src/${name}.ts`)
    project.write(`${type}/src/${name}.ts`, type === 'cjs' ? code.replaceAll(".js'", "'") : code)
  }
  // Only the timeout differs from a user's run: five seconds are too short for a busy machine.
  return project.run(`cd ${type}; npm run build; npm test -- --testTimeout=120000`)
}

// The project's own test, and that of the guide.
const BOTH_PASSED = /Tests:? +2 passed/

// In a short run, only the example covers Nest 12.
describe.skipIf(isShortRun)('Nest 12', () => {
  let project: Project
  beforeAll(async () => {
    project = await installProject('nest-12')
  }, 600_000)
  afterAll(() => project[Symbol.dispose]())

  test.for(['esm', 'cjs'] as const)(
    'the test of the guide passes in a new %s project',
    async (type) => {
      const flags = `--type ${type} --no-observe --skip-skills`
      expect(await testNewProject(project, type, flags)).toMatch(BOTH_PASSED)
    },
  )
})

describe('Nest 11', () => {
  let project: Project
  beforeAll(async () => {
    project = await installProject('nest-11')
  }, 600_000)
  afterAll(() => project[Symbol.dispose]())

  test('the test of the guide passes in a new project', async () => {
    expect(await testNewProject(project, 'cjs')).toMatch(BOTH_PASSED)
  })

  test('with nestjs-cls, what services write is committed with the job, or not at all', async () => {
    await using database = await freshDatabase()
    await using mill = await open(database.url, { migrate: 'auto', logger: false })
    await runSql(database.url, 'create table orders (id int); create table shipments (id int)')
    project.write('cls/orders.ts', CLS_APPLICATION + CLS_MAIN)

    await project.run(`tsc ${TSC_FLAGS} cls/orders.ts; node cls/orders.js`, {
      DATABASE_URL: database.url,
    })

    const jobs = []
    for await (const { input, state } of mill.jobs.list()) jobs.push([input, state])
    expect(jobs).toHaveLength(2)
    expect(jobs).toContainEqual([{ order: 1 }, 'completed'])
    expect(jobs).toContainEqual([{ order: 2 }, 'dead'])
    const ids = (table: string) => runSql(database.url, `select id from ${table} order by id`)
    expect(await ids('orders')).toEqual([{ id: 1 }, { id: 2 }])
    expect(await ids('shipments')).toEqual([{ id: 1 }])
  })

  test('the crash test of the guide passes with nestjs-cls, and fails without run.transaction', async () => {
    await using server = await startScramServer()
    await migrateApplication(
      server.url,
      'create table orders (id int); create table shipments (id int)',
    )
    const spec =
      CLS_APPLICATION.replace(', retry: { failures: 1 }', '') +
      CLS_RESET +
      snippet('crash-tests.md', 'findHandlers').replace(' MILL,', '').replace('60_000', '240_000')
    project.write('crash/right.spec.ts', spec)
    project.write(
      'crash/wrong.spec.ts',
      spec.replace('run.transaction(this.txHost, ', 'this.txHost.withTransaction('),
    )
    project.write('crash/setup.js', asJestSetup(snippet('crash-tests.md', '// setup.ts')))
    project.write(
      'crash/package.json',
      '{ "jest": { "transform": {}, "setupFiles": ["./setup.js"] } }',
    )
    await project.run(`tsc ${TSC_FLAGS} crash/*.ts`)
    const jest = (name: string) =>
      project.run(`cd crash; jest ${name}.spec.js`, { TEST_DATABASE_URL: server.url })

    const output = await jest('right')
    expect(output).toMatch(/Tests: +1 passed/)
    expect(output).not.toContain('code=')
    await expect(jest('wrong')).rejects.toThrow(/a crash after the commit of .*shipments/)
  })
})

const CLS_ASSUMES = `
import { ClsPluginTransactional } from '@nestjs-cls/transactional'
import { Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { TypeOrmModule } from '@nestjs/typeorm'
import { defineJob, typed } from 'millrace'
import { MILL, MillraceModule } from 'millrace/nestjs'
import { ClsModule } from 'nestjs-cls'
import { DataSource } from 'typeorm'
import { TransactionalAdapterTypeOrm as Adapter } from '@nestjs-cls/transactional-adapter-typeorm'

const ship = defineJob('ship', { input: typed<{ order: number }>(), retry: { failures: 1 } })

class Shipments {
  async create(order: number) {
    const { tx } = TransactionHost.getInstance<Adapter>()
    await tx.query('insert into shipments values ($1)', [order])
    if (order === 2) throw new Error('out of stock')
  }

  async count() {
    return (await TransactionHost.getInstance<Adapter>().tx.query('select from shipments')).length
  }
}
`

const CLS_APPLICATION = `${CLS_ASSUMES}${snippet('nestjs.md', 'TransactionHost')}
const adapter = new Adapter({ dataSourceToken: DataSource })

@Module({
  imports: [
    TypeOrmModule.forRoot({ type: 'postgres', url: process.env.DATABASE_URL }),
    ClsModule.forRoot({ plugins: [new ClsPluginTransactional({ adapter })] }),
    MillraceModule.forRoot({ database: { env: 'DATABASE_URL' } }),
  ],
  providers: [OrderService, Shipments],
})
class AppModule {}
`

const CLS_RESET = `
const resetTables = (app: import('@nestjs/testing').TestingModule) =>
  app.get(DataSource).query('truncate orders, shipments')
`

// Order 2 fails in its job, after a write. Order 3 is rolled back after its enqueue.
const CLS_MAIN = `
void NestFactory.createApplicationContext(AppModule).then(async (app) => {
  const orders = app.get(OrderService)
  await orders.place(1)
  await orders.place(2)
  const undo = new Error('undo')
  await app
    .get(TransactionHost)
    .withTransaction(() => orders.place(3).then(() => Promise.reject(undo)))
    .catch((error: unknown) => error === undo || Promise.reject(error))
  const mill = app.get<Mill>(MILL)
  for await (const { id } of mill.jobs.list()) await mill.jobs.wait(id)
  await app.close()
})`
