import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Engine, Query, Row } from '../../../src/database/database.ts'
import { createExecutor } from '../../../src/database/connections/executor.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { gate } from '../../support/gate.ts'
import { machine } from '../../support/machine.ts'
import { NOON } from '../../support/mill.ts'

const host = machine()
const HOUR = 3_600_000

test.each([true, false])(
  'after a sleep, a transaction sets the clock without another connection (embedded: %s)',
  async (isSingleConnection) => {
    await using t = await setup({ isSingleConnection })
    sleep()
    await t.synchronize('ours', NOON + HOUR)
    expect(host.clock.now()).toBe(NOON + HOUR)
  },
)

test("a busy client's transactions neither take a due sample nor wait for it", async () => {
  await using t = await setup()
  host.passAwake(61_000)
  await t.synchronize('ours', host.wall)
  await setImmediate()
  expect(t.sent).toEqual(['enqueue: sample_clock'])
})

test('a transaction of another server can confirm the clock, but does not set it', async () => {
  await using t = await setup()
  host.passAwake(70_000)
  await t.synchronize('other', host.wall + 900)
  expect(t.sent).toContain('transaction: sample_clock')
  expect(host.clock.now()).toBe(host.wall)
})

test("if another server's time differs, the call waits for the client's own sample", async () => {
  await using t = await setup()
  sleep()
  const time = t.synchronize('other', NOON + 2 * HOUR).then(() => host.clock.now())
  await setImmediate()
  t.unblock()
  expect(await time).toBe(NOON + HOUR)
})

function sleep() {
  host.wall += HOUR
  host.slept += HOUR
}

/** An engine that only returns the time. After the first sample, its connections are blocked. */
async function setup({ isSingleConnection = false } = {}) {
  const sent: string[] = []
  const free = gate()
  const respondAs =
    (who: string) =>
    async ({ name }: Query): Promise<readonly Row[]> => {
      if (host.clock.server !== undefined) {
        sent.push(`${who}: ${name}`)
        await free.enter(name)
      }
      return [{ database_time: host.wall, server: 'ours' }]
    }
  const engine: Engine = {
    driver: 'pglite',
    isSingleConnection,
    connect: async ({ purpose }) => ({
      query: respondAs(purpose),
      execute: notImplemented,
      transaction: notImplemented,
      isLost: false,
      hasTimedOut: false,
      destroy: () => undefined,
      close,
      [Symbol.asyncDispose]: close,
    }),
    listen: notImplemented,
    close,
    [Symbol.asyncDispose]: close,
  }
  const { clock } = host
  const executor = createExecutor({
    engine,
    namespace: createNamespace(),
    origin: { schema: 'millrace', prefix: '' },
    clock,
    databaseClock: clock,
    timeoutMs: 1_000,
    prepare: true,
  })
  await executor.lane('enqueue').ready()
  return {
    sent,
    unblock: free.open,
    synchronize(server: string, time: number) {
      async function query({ name }: Query) {
        sent.push(`transaction: ${name}`)
        return [{ database_time: time, server }]
      }
      return executor.synchronizeClock(executor.borrow({ query }))
    },
    async [Symbol.asyncDispose]() {
      free.open()
      await executor.close()
    },
  }
}

async function notImplemented(): Promise<never> {
  throw new Error('not part of this test')
}

async function close(): Promise<void> {}
