import * as rolling from '../../../src/jobs/events/rollup-statements.ts'
import * as rates from '../../../src/jobs/stats/rates-statements.ts'
import { jobStats } from '../../../src/jobs/stats/stats-statements.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'

const STATS = {
  queue: 'text',
  kind: 'text',
  due: 'float8',
  scheduled: 'float8',
  retrying: 'float8',
  paused: 'float8',
  suspended: 'float8',
  running: 'float8',
  dead: 'float8',
  oldest_due_at: 'float8',
  next_retry_at: 'float8',
  next_scheduled_at: 'float8',
  enqueued: 'float8',
  completed: 'float8',
  failed: 'float8',
  has_more_due: 'bool',
  has_more_waiting: 'bool',
  has_more_dead: 'bool',
  alive: 'float8',
  slots: 'float8',
  busy: 'float8',
} as const
const RATES = {
  queue: 'text',
  kind: 'text',
  steps: 'text',
  run_times: 'text',
  waits: 'text',
} as const
const TOTALS = {
  queue: 'text',
  kind: 'text',
  enqueued: 'float8',
  completed: 'float8',
  failed: 'float8',
  dead: 'float8',
  lost: 'float8',
  step_failures: 'float8',
  run_ms: 'float8',
  wait_ms: 'float8',
  run_times: 'text',
  waits: 'text',
} as const

/** The statements that count. */
export const statisticsColumns: readonly Described[] = [
  columnsOf(rolling.appendRollups, { appended: 'int4' }),
  columnsOf(rolling.sumRollups, { summed: 'int4' }),
  columnsOf(rolling.pruneRollupMinutes, { pruned: 'int4' }),
  columnsOf(rolling.pruneRollupHours, { pruned: 'int4' }),
  columnsOf(jobStats, STATS),
  columnsOf(rates.jobRates, RATES),
  columnsOf(rates.jobRatesByHour, RATES),
  columnsOf(rates.jobTotals, TOTALS),
]
