import { expect, onTestFinished, test } from 'vitest'
import { createBackgroundLoop } from '../../src/core/async/background-loop.ts'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { withPhase } from '../../src/core/time/timer-phase.ts'
import { createEngine } from '../../src/database/connect.ts'
import { createDatabaseConnections } from '../../src/database/connections/database-connections.ts'
import { createReconnectGate } from '../../src/database/connections/reconnect-gate.ts'
import { createNamespace } from '../../src/database/namespace.ts'
import { unlistedStatement } from '../../src/database/statement.ts'
import { databaseOfFile } from '../support/file-database.ts'

const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

test(
  'a connection prepares statements for 16 namespaces, of which 8 must be busy',
  { tags: ['slow'] },
  async () => {
    const clock = createManualClock(0)
    const scopeOf = (number: number) => {
      const namespace = createNamespace(`tenant_${number}`)
      return { namespace, origin: { schema: namespace.schema, prefix: '' }, clock }
    }
    const engine = await createEngine(await databaseOfFile())
    const database = createDatabaseConnections({
      ...scopeOf(0),
      engine,
      databaseClock: null,
      timeoutMs: 30_000,
      prepare: true,
      shared: { gate: createReconnectGate() },
    })
    onTestFinished(() => database.close().then(() => engine.close()))
    const count = unlistedStatement<Record<string, never>, { prepared: number }>(
      'count_prepared',
      'select count(*)::int4 as prepared from pg_prepared_statements as {{schema}}',
    )
    const round = async (): Promise<number | undefined> => {
      const all = range(20).map((number) =>
        database.lane('enqueue').run(scopeOf(number), count, {}),
      )
      return (await Promise.all(all)).at(-1)?.[0]?.prepared
    }
    expect(await round()).toBe(8)
    for (const _ of range(20)) await round()
    expect(await round()).toBe(16)
  },
)

test('loops of members that start together run in different seconds, once in each interval', async () => {
  const clock = createManualClock(0)
  const times: number[] = []
  const loops = range(20).map((number) =>
    createBackgroundLoop(withPhase(clock, number), async () => {
      if (clock.now() > 0) times.push(clock.now())
      return 60_000
    }),
  )
  const running = loops.map((loop) => loop.run())
  for (const _ of range(121)) {
    await new Promise(setImmediate)
    clock.advance(1_000)
  }
  for (const loop of loops) loop.stop()
  await Promise.all(running)
  expect(times).toHaveLength(40)
  expect(new Set(times).size).toBe(40)
})
