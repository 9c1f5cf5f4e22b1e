import { setImmediate as tick } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { runnerOn } from '../../../src/database/connections/runner.ts'
import type { Queryable } from '../../../src/database/database.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import type { WakeHint } from '../../../src/database/notifier/hint.ts'
import { createRelay } from '../../../src/database/notifier/relay.ts'
import type { RelayOptions } from '../../../src/database/notifier/relay.ts'
import { DatabaseError } from '../../../src/errors.ts'
import { announceRerun } from '../../../src/jobs/dedup/rerun-statements.ts'
import { openSettings } from '../../../src/open-options.ts'
import { NOON } from '../../support/mill.ts'

function setup(deferNotify: boolean | 'auto' = 'auto', overrides: Partial<RelayOptions> = {}) {
  const clock = createManualClock(NOON)
  const options = {
    clock,
    namespace: createNamespace(),
    origin: { schema: 'millrace', prefix: '' },
  }
  const runner = (query: Queryable['query']) => runnerOn({ query }, 'test', options)
  const leases: unknown[] = []
  const mayDefer: unknown[] = []
  const server = {
    hasHints: false,
    respond: async (lease: unknown): Promise<string> => (lease === null ? 'idle' : 'holder'),
  }
  const own = runner(async ({ values }) => {
    const lease = values.at(-1)
    leases.push(lease)
    return [{ state: await server.respond(lease), has_hints: server.hasHints }]
  })
  const borrowed = runner(async ({ values: [value] }) => {
    mayDefer.push(value)
    return []
  })
  const relay = createRelay({
    clock,
    runner: () => own,
    deferNotify,
    warn: () => undefined,
    ...overrides,
  })
  const handlers: ((hint: WakeHint) => void)[] = []
  const call = (transaction = {}) =>
    relay.wrap(borrowed, transaction).run(announceRerun, { hint_until: '' })
  return {
    relay,
    server,
    leases,
    mayDefer,
    call,
    burst: () => Promise.all(Array.from({ length: 10 }, () => call())),
    /** Like a worker that starts. Returns the function that stops it. */
    watch() {
      relay.watch({ subscribe: (handler) => handlers.push(handler) })
      return relay.retain()
    },
    hint: (type: 'relay' | 'resync') => handlers.forEach((handler) => handler({ type })),
    /** Returns how many statements the relay has sent meanwhile. */
    async advance(ms: number) {
      const before = leases.length
      for (let passed = 0; passed < ms; passed += 10) {
        clock.advance(10)
        await tick()
      }
      return leases.length - before
    },
  }
}

test('rare calls, and many calls in one transaction, request no lease', async () => {
  const t = setup()
  const transaction = {}
  for (let index = 0; index < 20; index += 1) await t.call(transaction)
  for (let index = 0; index < 20; index += 1) await t.advance(50).then(() => t.call())
  expect(t.leases).toEqual([])
})

test('frequent calls request the lease, and the relay stops after them', async () => {
  const t = setup()
  await t.burst()
  expect(t.leases).toEqual([1_000])
  expect(await t.advance(1_100)).toBe(50)
  expect(await t.advance(5_000)).toBe(0)
})

test('with false, transactions never defer', async () => {
  const t = setup(false)
  await t.burst()
  expect([t.leases, new Set(t.mayDefer)]).toEqual([[], new Set([false])])
})

test('with true, a client holds the lease until it closes, and then relays once more', async () => {
  const t = setup(true)
  t.relay.start()
  await t.advance(5_000)
  expect(await t.advance(100)).toBe(5)
  await t.relay.close()
  expect(t.leases.slice(-2)).toEqual([1_000, null])
  expect(await t.advance(2_000)).toBe(0)
})

test('calls wait for the lease, but not again after it has taken too long', async () => {
  const t = setup()
  t.server.respond = () => new Promise(() => undefined)
  const burst = t.burst()
  await t.advance(490)
  expect(t.mayDefer).toHaveLength(3)
  await t.advance(2_000)
  await Promise.all([burst, t.burst()])
  expect(t.mayDefer).toHaveLength(20)
})

test('a worker sends nothing while the holder renews, and takes over a second after it stops', async () => {
  const t = setup()
  t.watch()
  for (let renewal = 0; renewal < 10; renewal += 1) await t.advance(250).then(() => t.hint('relay'))
  expect(t.leases).toEqual([])
  t.server.respond = async () => 'standby'
  expect(await t.advance(1_000)).toBe(1)
  expect(await t.advance(5_000)).toBe(10)
  t.server.respond = async () => 'idle'
  expect(await t.advance(5_000)).toBe(1)
})

test('a worker checks after a reconnect, and retries after a transient error', async () => {
  const t = setup()
  t.watch()
  expect(await t.advance(3_000)).toBe(1)
  const facts = { sqlstate: null, statement: 'relay_hints', retryable: true, outcomeUnknown: true }
  t.server.respond = () => Promise.reject(new DatabaseError('lost', facts))
  t.hint('resync')
  expect(await t.advance(2_000)).toBe(3)
})

const CITUS = { isCitus: () => true }

test.each(['auto', false, undefined] as const)(
  'on Citus with deferNotify %s, a worker holds the lease, and transactions defer',
  async (deferNotify) => {
    const t = setup('auto', { ...CITUS, deferNotify })
    t.watch()
    await t.call()
    expect([t.leases, t.mayDefer]).toEqual([[5_000], [true]])
  },
)

test('without Citus, a worker that polls sends nothing, and transactions do not defer', async () => {
  const t = setup('auto', { deferNotify: undefined })
  t.watch()
  await t.burst()
  await t.advance(3_000)
  expect([t.leases, new Set(t.mayDefer)]).toEqual([[], new Set([false])])
})

test.each([
  [false, 12],
  [true, 4],
])('on Citus, the holder is fast only while hints flow (member: %s)', async (isMember, idle) => {
  const t = setup('auto', { ...CITUS, isMember })
  t.watch()
  await t.advance(2_000)
  expect(await t.advance(3_000)).toBe(idle)
  t.server.hasHints = true
  await t.advance(1_000)
  expect(await t.advance(1_000)).toBe(50)
  t.server.hasHints = false
  await t.advance(4_000)
  expect(await t.advance(3_000)).toBe(idle)
})

test('on Citus, other workers send nothing until the holder stops, and then take its lease', async () => {
  const t = setup('auto', CITUS)
  t.server.respond = async () => 'standby'
  t.watch()
  for (let renewal = 0; renewal < 5; renewal += 1) await t.advance(750).then(() => t.hint('relay'))
  expect(t.leases).toEqual([5_000])
  expect(await t.advance(1_000)).toBe(1)
  expect(await t.advance(4_000)).toBe(10)
  expect(t.leases).not.toContain(null)
})

test('on Citus, a client sends nothing once its last worker has stopped', async () => {
  const t = setup('auto', CITUS)
  const [stopFirst, stopSecond] = [t.watch(), t.watch()]
  stopFirst()
  await t.advance(2_000)
  expect(t.leases).not.toContain(null)
  stopSecond()
  await t.advance(1_000)
  expect(await t.advance(10_000)).toBe(0)
  t.watch()
  expect(t.leases.slice(-2)).toEqual([null, 5_000])
})

test('on Citus, a role that cannot write stops requesting the lease, without a warning', async () => {
  const warnings: string[] = []
  const t = setup('auto', { ...CITUS, warn: (message) => void warnings.push(message) })
  const facts = { sqlstate: '42501', statement: 'relay', retryable: false, outcomeUnknown: false }
  t.server.respond = async (lease) =>
    lease === null ? 'idle' : Promise.reject(new DatabaseError('denied', facts))
  t.watch()
  await t.advance(10_000)
  expect([t.leases, warnings]).toEqual([[5_000, null], []])
})

test('an invalid deferNotify is rejected with its fix', () => {
  // @ts-expect-error
  expect(() => openSettings({ deferNotify: 'yes' }, false)).toThrow("true, false or 'auto'")
  expect(() => openSettings({ deferNotify: true, wake: 'poll' }, false)).toThrow('Remove one')
})
