import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { application, type Application, installed, run } from '../support/application.ts'
import { databaseOfFile } from '../support/file-database.ts'

const runners = fileURLToPath(new URL('../runners', import.meta.url))
let app: Application

beforeAll(() => {
  run('npm', ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund'], {
    cwd: runners,
  })
  app = application('flat', ['vitest'])
  app.write('package.json', '{ "jest": { "transform": {}, "testTimeout": 60000 } }')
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
const fake = () => ${name}.useFakeTimers()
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
    '--reporter=json',
    '--testTimeout=60000',
  ],
  jest: [join(runners, 'node_modules/jest/bin/jest.js'), '--json'],
  node: ['--test', '--test-reporter=tap'],
}

test.each([
  ['vitest', 'mjs'],
  ['jest', 'cjs'],
  ['jest', 'mjs'],
  ['node', 'cjs'],
  ['node', 'mjs'],
] as const)(
  '%s runs testMill and crashTest in a .%s file, with fake and real timers',
  async (runner, extension) => {
    const text = HEADS[runner] + IMPORT + TESTS + CRASH_TESTS
    const required = text.replaceAll(
      /^import (?:\* as )?(.+) from (.+)$/gm,
      'const $1 = require($2)',
    )
    const name = `${runner}.test.${extension}`
    app.write(name, extension === 'cjs' ? required : text)
    const env = { SERVER: await databaseOfFile() }
    // Jest needs this flag for any ES module.
    const flags = name === 'jest.test.mjs' ? ['--experimental-vm-modules'] : []
    const args = ['--liftoff-only', ...flags, ...COMMANDS[runner], name]
    const out = run('node', args, { cwd: app.folder, env })
    expect(out).toMatch(/"numPassedTests":7,|^# pass 7$/m)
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
