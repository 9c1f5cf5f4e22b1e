import type { Clock } from '../../core/time/clock.ts'
import { wait } from '../../core/async/wait.ts'
import { fromCronParser4 } from '../../schedules/time/cron-days.ts'
import { missingTablesError, tableNames } from '../old-tables.ts'
import type { OldTables } from '../old-tables.ts'
import type { Source, SourceOptions } from '../source.ts'
import { columnsOf } from './columns.ts'
import type { JobColumns, QueueColumns, ScheduleColumns } from './columns.ts'
import { jobOf, scheduleOf } from './mapping.ts'
import * as queries from './queries.ts'

// The versions of the tables of pg-boss 9 and 12.40.
const MIN_SCHEMA_VERSION = 20
const MAX_SCHEMA_VERSION = 48
// pg-boss 9 and 10 use cron-parser 4. So do the first patches of 11.0, but their tables do not tell them apart.
const RELEASE_10_SCHEMA_VERSION = 24
// Up to this one, a retry does not move the end of the retention.
const RELEASE_12_38_SCHEMA_VERSION = 46

export async function openPgBoss(
  first: OldTables,
  { only, clock }: SourceOptions & { readonly clock: Clock },
): Promise<Source> {
  const needed = ['job', 'schedule', 'subscription', 'version']
  const names = await tableNames(first, needed)
  const [row] = needed.every((name) => names.has(name))
    ? await first.query(queries.readVersion)
    : []
  if (row === undefined || row.version < MIN_SCHEMA_VERSION)
    throw missingTablesError(first, 'pg-boss 9 or later')
  const hasQueues = row.version > MIN_SCHEMA_VERSION
  const renewsRetention = row.version > RELEASE_12_38_SCHEMA_VERSION
  const patternOf = (cron: string): string =>
    row.version > RELEASE_10_SCHEMA_VERSION ? cron : fromCronParser4(cron)
  const queueRows = hasQueues ? await first.query(queries.readQueues) : []
  const queueList = queueRows.map(({ columns }) => columnsOf<QueueColumns>(columns))
  const queues = new Map(queueList.map((queue) => [queue.name, queue]))
  const deadLetters = new Set(queueList.map(({ deadletter }) => deadletter))
  const events = (await first.query(queries.readSubscriptions)).map(({ event }) => event)

  return {
    warnings: [
      row.version > MAX_SCHEMA_VERSION &&
        `The tables have version ${row.version}. Options that came after version ${MAX_SCHEMA_VERSION} are left out.`,
      events.length > 0 && `Subscriptions do not move: ${events.join(', ')}. Use a stream.`,
    ].filter((each) => each !== false),
    listJobs: (tables) =>
      tables.query(hasQueues ? queries.listJobs : queries.listJobsOfRelease9, JSON.stringify(only)),
    lockJobs: (tables, { queue, ids }) => tables.query(queries.lockJobs, queue, ids),
    async readJobs(tables, { queue, ids }) {
      const jobs = (await tables.query(queries.readJobs, queue, ids)).map((each) => ({
        ...columnsOf<JobColumns>(each.columns),
        expireseconds: each.timeout_seconds ?? undefined,
        payload: each.payload,
      }))
      const shared = sharedKeys(jobs)
      const context = {
        queue: queues.get(queue),
        isDeadLetter: deadLetters.has(queue),
        renewsRetention,
        now: clock.now(),
      }
      return jobs.map((job) =>
        jobOf(job, {
          ...context,
          payload: job.payload,
          sharesKey: shared.has(job.singletonkey ?? ''),
        }),
      )
    },
    removeJobs: (tables, { queue, ids }) => tables.query(queries.removeJobs, queue, ids),
    async readSchedules(tables, locks) {
      if (locks) await lockSchedules(tables, clock)
      return (await tables.query(queries.readSchedules)).map((each) => {
        const schedule = columnsOf<ScheduleColumns>(each.columns)
        return {
          ...scheduleOf(
            { ...schedule, cron: patternOf(schedule.cron) },
            queues.get(schedule.name),
            renewsRetention,
          ),
          payload: each.payload,
          resumes: { after: each.served_until },
          remove: () => tables.query(queries.removeSchedule, schedule.name, schedule.key ?? ''),
        }
      })
    },
  }
}

// A stately queue may have one job of a key in each state, and never runs two of them at once.
function sharedKeys(jobs: readonly JobColumns[]): ReadonlySet<string> {
  const keys = jobs.filter((job) => job.policy === 'stately').map((job) => job.singletonkey ?? '')
  return new Set(keys.filter((key, index) => keys.indexOf(key) < index))
}

// pg-boss reads its schedules without a lock and creates their jobs in a later statement. Nothing
// shows that it is between the two, so a poll that has just started gets this long to finish.
const CRON_POLL_GRACE_MS = 3_000

async function lockSchedules(tables: OldTables, clock: Clock): Promise<void> {
  const [lastPoll] = await tables.query(queries.lockCron)
  if (lastPoll?.is_recent === true) await wait(clock, CRON_POLL_GRACE_MS)
  await tables.query(queries.lockSchedules)
}
