import { sum } from '../../core/numbers.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'
import { rootBlockers, runningKinds, runTimePeriods } from './cause-statements.ts'
import type { LockHolderRow, RunTimePeriodRow } from './cause-statements.ts'

/** Why runs keep their slots. Read only for the kinds that hang, or whose slots other jobs have waited for. */
export interface CauseFacts {
  readonly paces: ReadonlyMap<string, Pace>
  /** The sessions that block others, the one that blocks most first. */
  readonly lockHolders: readonly LockHolderRow[]
}

/** How long the runs of a kind take. */
export interface Pace {
  readonly running: number
  /** At least half of the running ones have lasted this long. */
  readonly runningMs: number
  /** The mean of the last runs that ended. Null: too few ended in the last minutes. */
  readonly recentMs: number | null
  /** The typical mean of the day before those. Null: too few runs. */
  readonly earlierMs: number | null
}

export interface CauseOptions {
  readonly now: number
  readonly kinds: readonly string[]
  readonly readsSessions: boolean
}

const MINUTE = 60_000
const HOUR = 60 * MINUTE
const RECENT_MS = 5 * MINUTE
const HISTORY_MS = 24 * HOUR
const MIN_RUNS = 3
const INSUFFICIENT_PRIVILEGE = '42501'

export async function readCauses(
  runner: Runner,
  { now, kinds, readsSessions }: CauseOptions,
): Promise<CauseFacts> {
  if (kinds.length === 0) return { paces: new Map(), lockHolders: [] }
  const names = JSON.stringify([...new Set(kinds)])
  const running = await runner.run(runningKinds, { kinds: names })
  const minutesSince = now - 2 * RECENT_MS
  const periods = await runner.run(runTimePeriods, {
    kinds: names,
    since: instantText(now - HISTORY_MS),
    minutes_since: instantText(minutesSince - (minutesSince % HOUR)),
  })
  const paces = running.map(({ kind, runs, started_at: startedAt }): [string, Pace] => {
    const own = periods.filter((each) => each.kind === kind)
    return [kind, { running: runs, runningMs: now - startedAt, ...runTimesOf(own, now, startedAt) }]
  })
  return { paces: new Map(paces), lockHolders: readsSessions ? await readLockHolders(runner) : [] }
}

type Periods = readonly RunTimePeriodRow[]

function runTimesOf(
  periods: Periods,
  now: number,
  startedAt: number,
): Pick<Pace, 'recentMs' | 'earlierMs'> {
  // As few minutes as possible, because the many fast runs before a slowdown would hide it.
  const lastMinutes = periods.filter(({ at }) => at > now - RECENT_MS)
  const count = lastMinutes.findIndex((_each, at) => runsOf(periods.slice(0, at + 1)) >= MIN_RUNS)
  const recent = periods.slice(0, count + 1)
  // If the runs hang, the last ones that ended are also earlier ones.
  const earlier = periods.filter((each) => !recent.includes(each) || each.at + MINUTE < startedAt)
  return { recentMs: recent.length === 0 ? null : meanOf(recent), earlierMs: typicalMs(earlier) }
}

/** The mean of the period that has the median run. Few runs end while they are slow, so an incident barely moves it. */
function typicalMs(periods: Periods): number | null {
  const runs = runsOf(periods)
  if (runs < MIN_RUNS) return null
  let faster = 0
  for (const period of periods.toSorted((one, other) => meanOf([one]) - meanOf([other]))) {
    faster += period.runs
    if (faster >= runs / 2) return meanOf([period])
  }
  return null
}

const runsOf = (periods: Periods): number => sum(periods.map(({ runs }) => runs))
const meanOf = (periods: Periods): number =>
  sum(periods.map((each) => each.run_ms)) / runsOf(periods)

async function readLockHolders(runner: Runner): Promise<readonly LockHolderRow[]> {
  try {
    return await runner.run(rootBlockers, {})
  } catch (error) {
    // Some servers revoke the views of sessions and locks.
    if (error instanceof DatabaseError && error.sqlstate === INSUFFICIENT_PRIVILEGE) return []
    throw error
  }
}
