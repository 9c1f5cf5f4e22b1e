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
    say: () => undefined,
  })
  expect(times.length).toBeGreaterThan(25)
  for (const { look, p95 } of times) {
    expect(p95, `${look.page} ${look.what}`).toBeGreaterThan(0)
  }
  // One read more or less counts for much in such a short time.
  expect(gate.ratio).toBeGreaterThan(0)
  expect(gate.ratio).toBeLessThan(3)
})
