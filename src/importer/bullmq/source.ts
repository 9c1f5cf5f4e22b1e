import { missingTablesError, tableNames } from '../old-tables.ts'
import type { OldTables } from '../old-tables.ts'
import type { Source, SourceOptions } from '../source.ts'
import { jobOf, scheduleOf } from './mapping.ts'
import * as queries from './queries.ts'

export async function openBullmq(
  first: OldTables,
  { only, timezone }: SourceOptions & { readonly timezone: string | undefined },
): Promise<Source> {
  const needed = ['job', 'scheduler', 'meta', 'dedup']
  const names = await tableNames(first, needed)
  if (!needed.every((name) => names.has(name))) {
    throw missingTablesError(first, 'BullMQ', ' For Redis, pass --redis redis://host:6379')
  }
  const queues = new Map((await first.query(queries.readQueues)).map((row) => [row.queue, row]))

  return {
    warnings: [],
    listJobs: (tables) => tables.query(queries.listJobs, JSON.stringify(only)),
    lockJobs: (tables, { queue, ids }) => tables.query(queries.lockJobs, queue, ids),
    async readJobs(tables, { queue, ids }) {
      const rows = await tables.query(queries.readJobs, queue, ids)
      return rows.map((row) => jobOf(row, queues.get(queue)))
    },
    removeJobs: (tables, { queue, ids }) => tables.query(queries.removeJobs, queue, ids),
    async readSchedules(tables, locks) {
      const locked = new Set(
        locks ? (await tables.query(queries.lockSchedulers)).map(schedulerKey) : [],
      )
      return (await tables.query(queries.readSchedulers)).map((row) => {
        const isWaiting = row.is_waiting && (!locks || locked.has(schedulerKey(row)))
        return {
          ...scheduleOf({ ...row, is_waiting: isWaiting }, queues.get(row.queue), timezone),
          remove: () => tables.query(queries.removeScheduler, row.queue, row.id),
        }
      })
    },
  }
}

function schedulerKey({ queue, id }: { readonly queue: string; readonly id: string }): string {
  return JSON.stringify([queue, id])
}
