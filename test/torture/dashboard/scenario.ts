import { SERVER_SETTINGS } from '../../../bench/environment.ts'
import { startServer } from '../../support/postgres-server.ts'
import type { TortureWords } from '../options.ts'
import { gateText, holds } from '../ratio.ts'
import { measureDashboard } from './dashboard.ts'
import { isWithin, lookTimesText } from './look-times.ts'
import { COUNTING_SETTINGS } from './server-work.ts'

/** Resolves to whether each request stays within its budget, and fifty viewers cost as much as one. */
export async function dashboardScenario(
  words: TortureWords,
  say: (line: string) => void,
): Promise<boolean> {
  const [jobs, rounds] = [words.number('jobs', 5_000_000), words.number('rounds', 20)]
  const minutes = words.number('minutes', 1)
  say(
    `torture: dashboard, ${jobs} jobs, each request ${rounds} times, viewers for ${minutes} minutes`,
  )
  await using server = await startServer({
    settings: { ...SERVER_SETTINGS, ...COUNTING_SETTINGS },
  })
  const options = { jobs, rounds, pollMs: minutes * 60_000, say }
  const { times, gate } = await measureDashboard(await server.createDatabase('dashboard'), options)
  say(lookTimesText(times))
  say(gateText(gate))
  return times.every(isWithin) && holds(gate)
}
