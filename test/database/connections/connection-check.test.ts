import { expect, test } from 'vitest'
import { createDatabaseClock } from '../../../src/core/time/clock.ts'
import type { DatabaseClock } from '../../../src/core/time/clock.ts'
import { createEngine } from '../../../src/database/connect.ts'
import { createExecutor } from '../../../src/database/connections/executor.ts'
import type { Lane } from '../../../src/database/connections/executor.ts'
import type { Purpose } from '../../../src/database/connections/lane-traits.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import type { Statement } from '../../../src/database/statement.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { NEVER_MS } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import type { Proxy } from '../../support/proxy.ts'
import { watchStatements } from '../../support/statements.ts'

const selectOne: Statement<Record<string, never>, { one: number }> = {
  name: 'selectOne',
  text: 'select 1::int4 as one',
  parameters: [],
}

interface Fixture extends AsyncDisposable {
  readonly proxy: Proxy
  readonly lane: (purpose: Purpose) => Lane
  /** Advances monotonic time by this much at once. */
  advance(ms: number): void
}

async function setup(): Promise<Fixture> {
  const proxy = await proxyTo(await databaseOfFile())
  const engine = await createEngine(proxy.url)
  const clock = createDatabaseClock()
  let skipped = 0
  const skipping: DatabaseClock = Object.create(clock, {
    monotonic: { value: () => clock.monotonic() + skipped },
  })
  const executor = createExecutor({
    engine,
    namespace: createNamespace('proof'),
    origin: { schema: 'proof', prefix: '' },
    clock: skipping,
    databaseClock: skipping,
    timeoutMs: NEVER_MS,
    prepare: true,
  })
  return {
    proxy,
    lane: executor.lane,
    advance: (ms) => {
      skipped += ms
    },
    async [Symbol.asyncDispose]() {
      proxy.reset()
      await executor.close()
      await engine.close()
      clock.close()
      await proxy.close()
    },
  }
}

test(
  'an idle connection that the network dropped is noticed by the check, and the statement uses a new one',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const lane = t.lane('enqueue')
    await lane.run(selectOne, {})
    t.proxy.killSilently()
    t.advance(60_000)
    const results = await Promise.all([lane.run(selectOne, {}), lane.run(selectOne, {})])
    expect(results).toEqual([[{ one: 1 }], [{ one: 1 }]])
    // After three seconds, the response watchdog would have opened a third one.
    expect(t.proxy.connections).toBe(2)
  },
)

test('only a connection that was idle for long is checked before use', async () => {
  await using t = await setup()
  using statements = watchStatements('proof')
  const lane = t.lane('enqueue')
  for (const idleMs of [0, 1_000, 5_000, 10_000]) {
    t.advance(idleMs)
    await lane.run(selectOne, {})
  }
  expect(statements.names).toEqual([
    'sample_clock',
    'selectOne',
    'selectOne',
    'selectOne',
    'sample_clock',
    'selectOne',
  ])
})
