// @module-tag slow
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { runSerially } from '../src/database/connections/run-serially.ts'
import { lockDirectory } from '../src/database/drivers/pglite/directory-lock.ts'
import * as here from '../src/index.ts'
import { collect } from './support/collect.ts'
import { setup } from './support/mill.ts'
import { until } from './support/until.ts'

// All modules are loaded again, as in a monorepo with two versions or a dependency that is installed twice.
vi.resetModules()
const there = await import('../src/index.ts')
const turnsThere = await import('../src/database/connections/run-serially.ts')
const locksThere = await import('../src/database/drivers/pglite/directory-lock.ts')
vi.resetModules()
const define = await import('../src/define.ts')

const retry = { failures: 3, backoff: { type: 'fixed', base: '1h' } } as const

test('this test loads two copies of the package', () => {
  expect(there.GiveUp).not.toBe(here.GiveUp)
  expect(define.MillraceError).not.toBe(there.MillraceError)
})

test('kinds, handlers, GiveUp and RetryIn of another copy of the package work', async () => {
  await using bench = await setup()
  const { mill } = bench
  const charge = define.defineJob('charge', { input: define.typed<string>(), retry })
  const handlers = there.defineHandlers().handle(charge, (card) => {
    if (card === 'stolen') throw new there.GiveUp('no such card')
    throw new there.RetryIn('5m', 'closed')
  })
  expect(here.isHandlers(handlers)).toBe(true)
  const stolen = await mill.enqueue(charge, 'stolen')
  const closed = await mill.enqueue(charge, 'closed')
  await mill.worker().use(handlers).start()
  expect(await mill.jobs.wait(stolen.id)).toMatchObject({ state: 'dead', reason: 'gave-up' })
  await until(async () => (await mill.jobs.get(closed.id))?.failures === 1)
  const [entry] = await collect(mill.jobs.journal(closed.id))
  if (entry?.outcome !== 'retried') throw new Error('it was not retried')
  expect(entry.dueAt.getTime() - entry.at.getTime()).toBe(300_000)
})

test('a circuit breaker of another copy holds the queue, and repeats no at-most-once step', async () => {
  await using bench = await setup()
  const { mill } = bench
  const pay = here.defineJob('pay', { input: here.typed<boolean>(), queue: 'pay', group: String })
  const breaker = there.circuitBreaker({ timeout: '1s', threshold: 1, isDown: () => true })
  const handlers = there.defineHandlers().handle(pay, async (atMostOnce, run) => {
    await run.step('pay', () => breaker(run, () => Promise.reject(new Error('down'))), {
      atMostOnce,
    })
  })
  const once = await mill.enqueue(pay, true)
  const repeatable = await mill.enqueue(pay, false)
  await mill.worker().use(handlers).start()
  expect(await mill.jobs.wait(once.id)).toMatchObject({ state: 'dead' })
  await until(async () => (await collect(mill.jobs.journal(repeatable.id))).length > 0)
  expect(await collect(mill.jobs.journal(repeatable.id))).toMatchObject([
    { outcome: 'retried', failures: 0, error: { outageUntil: expect.any(Number) } },
  ])
})

test('an outbox defined with another copy delivers its messages with their keys', async () => {
  await using bench = await setup()
  const { mill } = bench
  const mails = define.defineOutbox('mails', {
    message: define.typed<{ to: string }>(),
    key: ({ to }) => to,
    onDead: 'continue',
  })
  const keys: (string | null)[] = []
  const handlers = there.defineHandlers().deliver(mails, (_message, { key }) => {
    keys.push(key)
  })
  await mill.worker().use(handlers).start()
  await mill.send(mails, { to: 'ada' })
  await until(() => keys.length > 0)
  expect(keys).toEqual(['ada'])
})

test('errors of another copy pass instanceof for the same class, and for no other', () => {
  const types = Object.entries<unknown>({ ...here }).filter(isNamedErrorType)
  expect(types.length).toBeGreaterThan(20)
  const found = Object.entries<unknown>({ ...there })
    .filter(isNamedErrorType)
    .map(([name, { prototype }]) => {
      const error: unknown = Object.create(prototype)
      const names = types.filter(([, type]) => error instanceof type).map(([each]) => each)
      return [name, names.filter((each) => each !== 'MillraceError')]
    })
  expect(found).toEqual(types.map(([name]) => [name, name === 'MillraceError' ? [] : [name]]))
  expect(new there.ClosedError()).toBeInstanceOf(here.MillraceError)
  expect(new there.GiveUp('x')).not.toBeInstanceOf(here.MillraceError)
})

test("instanceof with an application's subclass accepts only that subclass", () => {
  class NoSuchCard extends here.GiveUp {}
  expect(new NoSuchCard('x')).toBeInstanceOf(there.GiveUp)
  expect(new there.GiveUp('x')).not.toBeInstanceOf(NoSuchCard)
  expect(new NoSuchCard('x')).toBeInstanceOf(NoSuchCard)
  expect(null).not.toBeInstanceOf(here.GiveUp)
})

test('an embedded directory that another copy has open is rejected, not opened twice', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'millrace-copies-'))
  try {
    const lock = await locksThere.lockDirectory(directory)
    await expect(lockDirectory(directory)).rejects.toThrow(here.InvalidOptionError)
    lock.release()
    const next = await lockDirectory(directory)
    next.release()
  } finally {
    rmSync(directory, { recursive: true })
  }
})

test('calls of two copies in one transaction run one after the other', async () => {
  const transaction = {}
  const steps: string[] = []
  const first = runSerially(transaction, async () => {
    steps.push('first begins')
    // Statements made by a call's own source belong to the call, whichever copy makes them.
    await turnsThere.runSerially(transaction, async () => steps.push('within'))
    await Promise.resolve()
    steps.push('first ends')
  })
  await Promise.all([first, turnsThere.runSerially(transaction, async () => steps.push('second'))])
  expect(steps).toEqual(['first begins', 'within', 'first ends', 'second'])
})

type ErrorType = abstract new (...values: never[]) => Error

function isNamedErrorType(entry: [string, unknown]): entry is [string, ErrorType] {
  const [, value] = entry
  return typeof value === 'function' && value.prototype instanceof Error
}
