import type { Clock } from '../../core/time/clock.ts'
import { missingTablesError, tableNames } from '../old-tables.ts'
import type { OldTables } from '../old-tables.ts'
import type { Source, SourceOptions } from '../source.ts'
import type { CronItem } from './crontab.ts'
import { jobOf, scheduleOf } from './mapping.ts'
import * as queries from './queries.ts'

interface Options extends SourceOptions {
  readonly clock: Clock
  readonly crontab: readonly CronItem[]
}

export async function openGraphileWorker(
  first: OldTables,
  { only, ignored, crontab, clock }: Options,
): Promise<Source> {
  const names = await tableNames(first, ['_private_jobs', 'jobs'])
  // Up to 0.15 the names of the tables have no prefix.
  const prefix = names.has('_private_jobs') ? '_private_' : ''
  if (!['jobs', 'tasks', 'known_crontabs'].every((name) => names.has(prefix + name))) {
    throw missingTablesError(first, 'graphile-worker 0.15 or later')
  }
  const queryOn =
    (tables: OldTables): OldTables['query'] =>
    (query, ...values) =>
      tables.query({ ...query, text: query.text.replaceAll('_private_', prefix) }, ...values)
  const crontabIds = new Set(crontab.map(({ id }) => id))
  const missing = (await queryOn(first)(queries.readCronItems))
    .filter(({ id, is_stopped }) => !is_stopped && !crontabIds.has(id))
    .map(({ id }) => id)

  return {
    warnings:
      missing.length === 0
        ? []
        : [
            `These cron items move only if a file passed with --crontab has them: ${missing.join(', ')}.`,
          ],
    listJobs: (tables) => queryOn(tables)(queries.listJobs, JSON.stringify(only)),
    async lockJobs(tables, { queue, ids }) {
      const query = queryOn(tables)
      const isSerial = queue !== '' && !ignored.includes('order')
      if (isSerial && (await query(queries.lockQueue, queue)).length === 0) return []
      return query(queries.lockJobs, ids)
    },
    readJobs: async (tables, { ids }) => (await queryOn(tables)(queries.readJobs, ids)).map(jobOf),
    removeJobs: (tables, { ids }) => queryOn(tables)(queries.removeJobs, ids),
    async readSchedules(tables, locks) {
      if (crontab.length === 0) return []
      const query = queryOn(tables)
      if (locks) await query(queries.lockCronItems)
      const known = new Map((await query(queries.readCronItems)).map((row) => [row.id, row]))
      return crontab
        .filter(({ id }) => known.get(id)?.is_stopped !== true)
        .map((item) => ({
          ...scheduleOf(item, known.get(item.id)?.served_until, clock.now()),
          remove: () => query(queries.stopCronItem, item.id),
        }))
    },
  }
}
