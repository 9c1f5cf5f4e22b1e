import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { asCommonJs, asJestSetup, migrateApplication } from '../recipes/crash-setup.ts'
import { snippet } from '../recipes/snippet.ts'
import { application, type Application, installed, run } from '../support/application.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { startScramServer } from '../support/scram-server.ts'
import { runSql } from '../support/sql.ts'

const runners = fileURLToPath(new URL('../runners', import.meta.url))
const JEST = { transform: {}, testTimeout: 60_000 }
let app: Application

beforeAll(() => {
  run('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], {
    cwd: runners,
  })
  app = application('flat', ['vitest'])
  app.write('package.json', JSON.stringify({ jest: JEST }))
})
afterAll(() => app[Symbol.dispose]())

const IMPORT = `
import assert from 'node:assert'
import { defineHandlers, defineJob, typed } from 'millrace'
import { crashTest, fakeEffect, runHandler, testMill } from 'millrace/testing'`

// Fake timers come first, so that the embedded database starts under them.
const TESTS = `
const retry = { failures: 2, backoff: { type: 'fixed', base: '1h', jitter: 0 } }
const welcome = defineJob('welcome', { input: typed(), retry })
const handlers = defineHandlers().handle(welcome, async (input, run) => {
  if (run.number === 1) throw new Error('busy')
  run.note(new Date().toISOString())
  await run.transaction((tx) => tx.query('select 1'))
})
const now = new Date('2030-01-01T09:00:00Z')

for (const isFake of [true, false]) {
  for (const database of [undefined, process.env.SERVER]) {
    test((isFake ? 'fake' : 'real') + ' timers, ' + (database ? 'server' : 'embedded'), async () => {
      if (isFake) fake()
      else real()
      const mill = await testMill({ now, database, onTime: isFake ? setTime : undefined })
      await mill.enqueue(welcome, { name: 'ada' })
      await mill.assertEnqueued(welcome, { name: 'ada' })
      await assert.rejects(mill.assertNoLeaks(), /still pending/)
      const runs = await mill.drain(handlers, { for: '1d' })
      assert.deepStrictEqual(runs.map((run) => run.outcome), ['retried', 'completed'])
      assert.equal(runs[1].note === '2030-01-01T10:00:00.000Z', isFake)
      const yearly = await mill.schedule('yearly', { kind: welcome, input: {}, cron: '30 2 1 7 *', timezone: 'Europe/Berlin' })
      assert.equal(yearly.nextFireAt.toISOString(), '2030-07-01T00:30:00.000Z')
      await mill.reset()
      await mill.assertNoLeaks()
      await mill.close()
      assert.equal((await runHandler(handlers, welcome, {})).error.message, 'busy')
      real()
    })
  }
}

test('timers are faked while the client is open', async () => {
  await new Promise((resolve) => setTimeout(resolve, 20))
  const mill = await testMill()
  await mill.enqueue(welcome, {})
  fake()
  assert.equal((await mill.drain(handlers, { for: '1d' })).length, 2)
  await mill.close()
  real()
  const next = await testMill()
  await next.assertNoLeaks()
  await next.close()
})`

const WORKFLOW_TESTS = `
const order = defineJob('order', { signals: { cancel: typed() } })

for (const options of [undefined, { doNotFake: ['nextTick'] }]) {
  test('only the order that was not cancelled ships, with ' + JSON.stringify(options), async () => {
    fake(options)
    const mill = await testMill({ onTime: setTime })
    const shipped = []
    const handlers = defineHandlers().handle(order, async (input, run) => {
      const cancellation = run.waitFor('cancel')
      async function fulfil() {
        await run.step('pack', () => 1)
        await run.step('ship', () => shipped.push(run.id))
      }
      await Promise.race([cancellation, run.sleep('grace', '1h')])
      await Promise.race([cancellation, fulfil()])
    })
    const [kept, cancelled] = await mill.enqueueMany(order, [undefined, undefined])
    await mill.signal(order, cancelled.id, 'cancel')
    await mill.drain(handlers, { for: '1d' })
    assert.equal(shipped.join(), kept.id)
    await mill.assertNoLeaks()
    await mill.close()
    real()
  })
}`

const CRASH_TESTS = `
const pay = defineJob('pay')
const crashTestOf = (handler, faults) => crashTest(async (mill) => {
  const charge = fakeEffect('charge')
  await mill.enqueue(pay, undefined, { delay: '1h' })
  await mill.drain(defineHandlers().handle(pay, (input, run) => handler(charge, run)), { for: '1d' })
  assert.equal(charge.applied.join(), '500')
}, { now: new Date('2100-01-01T09:00:00Z'), faults, timeout: '1m' })

for (const isFake of [true, false]) {
  test('crashTest with ' + (isFake ? 'fake' : 'real') + ' timers', async () => {
    if (isFake) fake()
    else real()
    const dateBefore = Date
    const withKey = (charge, run) => charge(500, { idempotencyKey: run.id })
    assert.equal((await crashTestOf(withKey)).cases, 10)
    const withoutKey = (charge) => charge(500)
    await assert.rejects(crashTestOf(withoutKey, ['crash']), {
      reason: 'assertion',
      caseId: 'crash:pay/fake/2',
      message: /a crash after 'charge' took effect.*500,500/s,
    })
    const withLateFee = (charge, run) => charge(new Date() > run.createdAt ? 550 : 500, { idempotencyKey: run.id })
    await assert.rejects(crashTestOf(withLateFee, ['clock']), {
      reason: 'assertion',
      caseId: 'clock',
      message: /550/,
    })
    assert.equal(Date, dateBefore)
    real()
  })
}`

const fakesOf = (name: string): string => `
const fake = (options) => ${name}.useFakeTimers(options)
const real = () => ${name}.useRealTimers()
const setTime = (now) => ${name}.setSystemTime(now)`

const HEADS = {
  vitest: `import { test, vi } from 'vitest'${fakesOf('vi')}`,
  jest: `import * as globals from '@jest/globals'${fakesOf('globals.jest')}`,
  node: `import { mock, test } from 'node:test'
const fake = () => mock.timers.enable()
const real = () => mock.timers.reset()
const setTime = (now) => mock.timers.setTime(now.getTime())`,
}

const COMMANDS = {
  vitest: [
    join(installed('vitest'), 'vitest.mjs'),
    'run',
    '--reporter=default',
    '--no-color',
    '--testTimeout=60000',
  ],
  jest: [join(runners, 'node_modules/jest/bin/jest.js'), '--json'],
  node: ['--test', '--test-reporter=tap'],
}

const FAKE_BEFORE_LOAD = JSON.stringify({ ...JEST, fakeTimers: { enableGlobally: true } })

test.each([
  ['vitest', 'mjs', 'after'],
  ['jest', 'cjs', 'after'],
  ['jest', 'cjs', 'before'],
  ['jest', 'mjs', 'after'],
  ['jest', 'mjs', 'before'],
  ['node', 'cjs', 'after'],
  ['node', 'mjs', 'after'],
] as const)(
  '%s runs testMill and crashTest in a .%s file, with real timers, and with fake ones from %s the import',
  async (runner, extension, fakedAt) => {
    const check = `\nassert.equal('clock' in process.nextTick, ${fakedAt === 'before'})`
    const text = HEADS[runner] + IMPORT + check + TESTS + WORKFLOW_TESTS + CRASH_TESTS
    const name = `${runner}.test.${extension}`
    app.write(name, extension === 'cjs' ? asCommonJs(text) : text)
    const env = { SERVER: await databaseOfFile() }
    // Jest needs this flag for any ES module.
    const flags = name === 'jest.test.mjs' ? ['--experimental-vm-modules'] : []
    const options = fakedAt === 'before' ? ['--config', FAKE_BEFORE_LOAD] : []
    const args = ['--liftoff-only', ...flags, ...COMMANDS[runner], ...options, name]
    const out = run('node', args, { cwd: app.folder, env })
    expect(out).toMatch(/"numPassedTests":9,|Tests +9 passed|^# pass 9$/m)
  },
)

const RELAY_TESTS = `
import fs from 'node:fs'
import { open } from 'millrace'
import pg from 'pg'

const database = { env: 'DATABASE_URL' }
const db = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const order = defineJob('order')
const mail = defineJob('mail')
const INSERT = 'insert into orders values (1) on conflict do nothing'
let client

const crashTestOf = (handler) => crashTest(async (mill) => {
  await db.query('delete from orders')
  await client.enqueue(order)
  await mill.drain(defineHandlers().handle(order, handler))
  assert.equal((await mill.enqueued(mail)).length, 1)
}, { database, client, faults: ['crash'], timeout: '1m' })

test('both files are running', async () => {
  client = await open(database)
  fs.writeFileSync(process.pid + '.pid', '')
  while (fs.readdirSync('.').filter((name) => name.endsWith('.pid')).length < 2)
    await new Promise((resolve) => setTimeout(resolve, 50))
})

test('a lost job is found', () => assert.rejects(crashTestOf(async () => {
  if ((await db.query(INSERT)).rowCount === 1) await client.enqueue(mail)
}), { reason: 'assertion', message: /a crash after the commit of .*orders/ }))

test('the repair passes, in one file with fake timers', async () => {
  if (isFake) fake()
  await crashTestOf((input, run) => run.transaction(db, async (tx) => {
    if ((await tx.query(INSERT)).rowCount === 1) await client.in(tx).enqueue(mail)
  })).finally(real)
})

test('all connections are back in their pools', () => Promise.all([db.end(), client.close()]))`

test.each([
  ['vitest', 'mjs', 'env.VITEST_POOL_ID'],
  ['jest', 'cjs', 'env.JEST_WORKER_ID'],
  ['jest', 'mjs', 'env.JEST_WORKER_ID'],
  ['node', 'mjs', 'pid'],
] as const)(
  '%s runs crash tests in parallel .%s files, with the setup file of the guide',
  async (runner, extension, workerId) => {
    await using server = await startScramServer()
    await migrateApplication(server.url, 'create table orders (id int primary key)')
    const folder = `parallel-${runner}-${extension}`
    const write = (name: string, text: string) => app.write(join(folder, name), text)
    const setup = snippet('crash-tests.md', 'VITEST_POOL_ID')
      .replace('!)', ')')
      .replace('env.VITEST_POOL_ID', workerId)
    const setupFile = write(`setup.${extension}`, extension === 'cjs' ? asJestSetup(setup) : setup)
    const config = { setupFiles: [setupFile], maxWorkers: 2, testTimeout: 120_000 }
    // The application's pg.Pool hands out connections in process.nextTick.
    const fakeTimers = { doNotFake: ['nextTick'] }
    write('package.json', JSON.stringify({ jest: { ...config, fakeTimers, transform: {} } }))
    write('vitest.config.mjs', `export default ${JSON.stringify({ test: config })}`)
    for (const isFake of [true, false]) {
      const text = `${HEADS[runner]}${IMPORT}\nconst isFake = ${isFake}${RELAY_TESTS}`
      write(`${isFake}.test.${extension}`, extension === 'cjs' ? asCommonJs(text) : text)
    }
    const flags = {
      vitest: [],
      jest: extension === 'mjs' ? ['--experimental-vm-modules'] : [],
      node: ['--import', setupFile, '--test-concurrency=2', '--test-timeout=120000'],
    }

    const out = run('node', [...flags[runner], ...COMMANDS[runner]], {
      cwd: join(app.folder, folder),
      env: { TEST_DATABASE_URL: server.url },
    })

    expect(out).toMatch(/"numPassedTests":8,|Tests +8 passed|^# pass 8$/m)
    expect(
      await runSql(server.url, "select from pg_database where datname ~ '^app_'"),
    ).toHaveLength(2)
  },
)

test('no timer keeps the process alive after the last test', () => {
  const path = app.write(
    'ends.mjs',
    `${IMPORT}
    const kind = defineJob('kind')
    const mill = await testMill()
    await mill.enqueue(kind)
    await mill.drain(defineHandlers().handle(kind, () => {}))
    await mill.close()
    await new Promise((resolve) => setTimeout(() => setImmediate(resolve), 50))
    console.log(process.getActiveResourcesInfo().includes('Timeout'))`,
  )
  expect(run('node', ['--liftoff-only', path])).toBe('false\n')
})
