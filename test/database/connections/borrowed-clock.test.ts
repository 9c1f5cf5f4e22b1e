import { expect, test } from 'vitest'
import { createDatabaseClock } from '../../../src/core/time/clock.ts'
import type { Engine, Query, Row } from '../../../src/database/database.ts'
import { createExecutor } from '../../../src/database/connections/executor.ts'
import { createNamespace } from '../../../src/database/namespace.ts'

test("if the caller's transaction holds the only connection, the clock is read on it", async () => {
  await using t = setup({ isSingleConnection: true })
  await t.executor.borrow(t.transaction)
  expect(t.sent).toEqual(['transaction: sample_clock'])
  expect(t.clock.needsSample()).toBe(false)
})

test("otherwise the clock is read on the client's own connection, since the caller's transaction may have failed", async () => {
  await using t = setup({ isSingleConnection: false })
  await t.executor.borrow(t.transaction)
  expect(t.sent).toEqual(['enqueue: sample_clock', 'enqueue: nothing'])
})

/** An engine that only returns the time, with a clock that has no sample yet. */
function setup({ isSingleConnection }: { readonly isSingleConnection: boolean }) {
  const sent: string[] = []
  const respondAs =
    (who: string) =>
    async ({ name }: Query): Promise<readonly Row[]> => {
      sent.push(`${who}: ${name}`)
      return [{ database_time: 1_000, one: 1 }]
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
  const clock = createDatabaseClock()
  const executor = createExecutor({
    engine,
    namespace: createNamespace(),
    origin: { schema: 'millrace', prefix: '' },
    clock,
    databaseClock: clock,
    timeoutMs: 1_000,
    prepare: true,
  })
  return {
    sent,
    clock,
    executor,
    transaction: { query: respondAs('transaction') },
    async [Symbol.asyncDispose]() {
      clock.close()
      await executor.close()
    },
  }
}

async function notImplemented(): Promise<never> {
  throw new Error('not part of this test')
}

async function close(): Promise<void> {}
