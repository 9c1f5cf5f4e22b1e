// An open transaction of the application locks the schedules that it has changed. Nothing else may wait behind them.
import type { Executor, Runner } from '../database/connections/executor.ts'
import { isLockTimeout } from '../database/connections/with-retries.ts'
import { STATEMENT_TIMEOUT_MS } from '../database/start.ts'
import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'
import { soonestSchedules } from './statements.ts'
import type { ScheduleRow } from './statements.ts'

/** For the client's own changes. A statement that finds a lock goes to the end of the lane's queue. */
export function createChangeRunner({ lane, clock }: Executor): Runner {
  return {
    async run(change, params) {
      const deadline = clock.elapsed() + STATEMENT_TIMEOUT_MS
      for (;;) {
        try {
          return await lane('schedules').run(change, params)
        } catch (error) {
          if (!isLockTimeout(error) || clock.elapsed() > deadline) throw error
        }
      }
    },
  }
}

/** Runs the client's changes of one schedule in the order of the calls, so that the last one applies. */
export function createTurns(): <R>(schedule: string, change: () => Promise<R>) => Promise<R> {
  const lastChanges = new Map<string, Promise<unknown>>()
  return async (schedule, change) => {
    const own = lastChanges.get(schedule)?.then(change, change) ?? change()
    lastChanges.set(schedule, own)
    try {
      return await own
    } finally {
      if (lastChanges.get(schedule) === own) lastChanges.delete(schedule)
    }
  }
}

type SoonestParams = { kinds: string; most: number; are_plain: boolean }

export const unlockedSchedules: Statement<SoonestParams, ScheduleRow> = statement(
  'unlocked_schedules',
  `${soonestSchedules.text}
for share skip locked`,
)

/** Reads the next schedules. If a full page of due ones begins like the last, it reads past those that are locked. */
export function createReadSoonest(
  runner: Runner,
  now: () => number,
): (params: SoonestParams) => Promise<readonly ScheduleRow[]> {
  const lastHeads = new Map<boolean, string>()
  return async (params) => {
    const rows = await runner.run(soonestSchedules, params)
    const [first] = rows
    const lastDueAt = rows[params.most - 1]?.next_fire_at ?? Infinity
    if (first === undefined || lastDueAt > now()) return rows
    const head = `${first.next_fire_at} ${first.schedule}`
    const isStuck = lastHeads.get(params.are_plain) === head
    lastHeads.set(params.are_plain, head)
    if (!isStuck) return rows
    const unlocked = await runner.run(unlockedSchedules, params)
    // The first one stays, so that the loop tries again: a rollback sends no notification.
    return [first, ...unlocked.filter((row) => row.schedule !== first.schedule)].slice(
      0,
      params.most,
    )
  }
}
