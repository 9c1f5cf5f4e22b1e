import { expect, test } from 'vitest'
import { startServer } from '../../support/postgres-server.ts'
import { measureDashboard } from './dashboard.ts'
import { COUNTING_SETTINGS } from './server-work.ts'

test('every dashboard request succeeds and is timed, and fifty viewers cost little more than one', async () => {
  await using server = await startServer({ settings: COUNTING_SETTINGS })
  const { times, gate } = await measureDashboard(await server.createDatabase('dashboard'), {
    jobs: 5_000,
    rounds: 1,
    pollMs: 5_000,
    log: () => undefined,
  })
  expect(times.length).toBeGreaterThan(25)
  for (const { request, p95 } of times) {
    expect(p95, `${request.page} ${request.what}`).toBeGreaterThan(0)
  }
  // One read more or less counts for much in such a short time.
  expect(gate.ratio).toBeGreaterThan(0)
  expect(gate.ratio).toBeLessThan(3)
})
