import { expect, test } from 'vitest'
import { freshDatabase } from '../../support/database.ts'
import { stormWorkflows } from './storm.ts'

test('while workers and senders are killed, no effect of a workflow is missing or has two keys, the ledger balances, and nothing waits forever', async () => {
  await using database = await freshDatabase()
  const options = {
    seed: 3,
    durationMs: 10_000,
    workers: 2,
    perSecond: 5,
    ordersPerSecond: 4,
    maxFaultIntervalMs: 4_000,
  }
  const { violations, started, effects, ledger } = await stormWorkflows(database.url, options)

  expect(violations).toEqual([])
  expect(effects.length).toBeGreaterThan(started.length)
  for (const event of ['shipped', 'hooks', 'signals', 'restarts after a signal'])
    expect(ledger.counts[event]).toBeGreaterThan(0)
})
