import { SERVER_SETTINGS } from '../../../bench/environment.ts'
import { startServer } from '../../support/postgres-server.ts'
import type { TortureArgs } from '../options.ts'
import { gateText, holds } from '../ratio.ts'
import { measureDashboard } from './dashboard.ts'
import { isWithinBudget, requestTimesText } from './request-times.ts'
import { COUNTING_SETTINGS } from './server-work.ts'

/** Resolves to whether each request stays within its budget, searches keep up with plain SQL, and fifty viewers cost as much as one. */
export async function dashboardScenario(
  args: TortureArgs,
  log: (line: string) => void,
): Promise<boolean> {
  const [jobs, rounds] = [args.number('jobs', 5_000_000), args.number('rounds', 20)]
  const minutes = args.number('minutes', 1)
  log(
    `torture: dashboard, ${jobs} jobs, each request ${rounds} times, viewers for ${minutes} minutes`,
  )
  await using server = await startServer({
    settings: { ...SERVER_SETTINGS, ...COUNTING_SETTINGS },
  })
  const options = { jobs, rounds, pollMs: minutes * 60_000, log }
  const { times, gate, searches } = await measureDashboard(
    await server.createDatabase('dashboard'),
    options,
  )
  log(requestTimesText(times))
  const gates = [gate, ...searches]
  for (const each of gates) log(gateText(each))
  return times.every(isWithinBudget) && gates.every(holds)
}
