import { formatCount } from '../../core/format/quantities.ts'
import { drainText, perMinuteText, runTimeText } from '../../core/format/trend-text.ts'
import type { Count, QueueRecord, QueueStats, Rates, Stats } from '../../index.ts'
import type { DrainTime } from '../../metrics/drain-times.ts'
import { joinActivity } from '../../metrics/kind-activity.ts'
import { createTrendReader } from '../../metrics/trends.ts'
import type { Trend, Trends } from '../../metrics/trends.ts'
import { cellText, table } from './output.ts'
import type { Cell } from './output.ts'

export interface StatsReport {
  readonly stats: Stats
  /** The last hour, by minute. */
  readonly rates: Rates
  readonly queues: readonly QueueRecord[]
  readonly drainTimes: ReadonlyMap<string, DrainTime>
}

const MARK = '!'

/** A line for each queue and kind, the total, the queues that are restricted, what is due next, and the workers. */
export function statsText({ stats, rates, queues, drainTimes }: StatsReport): string {
  const { at, total } = stats
  const trendsOf = createTrendReader(rates)
  const kinds = joinActivity(stats, rates)
  const rows = kinds.map((each) => [
    each.stats.queue,
    each.stats.kind,
    ...cells(each.stats, at),
    ...trendCells(trendsOf([each])),
  ])
  const totalRow = ['total', '', ...cells(total, at), ...trendCells(trendsOf(kinds))]
  const isMarked = [...rows, totalRow].some((row) =>
    row.slice(-2).some((cell) => String(cell).endsWith(MARK)),
  )
  const { alive, slots, busy } = stats.workers
  return [
    table([...HEAD, 'arrivals/min (was)', 'run time (was)'], [...rows, totalRow]),
    ...(isMarked ? [`${MARK} marks a large change within the last hour`] : []),
    ...queues.flatMap((queue) => restrictionText(queue, drainTimes.get(queue.queue))),
    ...nextText(total, at),
    `${formatCount(alive, 'worker')}, ${busy} of ${formatCount(slots, 'slot')} busy`,
  ].join('\n')
}

function trendCells({ arrivals, runMs }: Trends): readonly Cell[] {
  return [
    arrivals === null ? 'not counted' : trendText(arrivals, perMinuteText),
    trendText(runMs, runTimeText),
  ]
}

function trendText({ now, earlier, isUnusual }: Trend, format: (value: number) => string): string {
  const current = now === null ? '-' : format(now)
  return earlier === null
    ? current
    : `${current} (${format(earlier)})${isUnusual ? ` ${MARK}` : ''}`
}

function restrictionText(
  { queue, paused, limits }: QueueRecord,
  drainTime: DrainTime | undefined,
): readonly string[] {
  const name = cellText(queue)
  if (paused) return [`${name} is paused`]
  if (limits?.heldUntil) return [`${name} is on hold until ${cellText(limits.heldUntil)}`]
  if (limits?.isWaiting !== true) return []
  return [
    `${name} is at its limit${drainTime === undefined ? '' : `, and ${drainText(drainTime)} if no job is added`}`,
  ]
}

/** A line with the total of each member. The most due jobs come last, where a terminal still shows them. */
export function memberStatsText(
  members: readonly { readonly member: string; readonly result: Stats }[],
): string {
  const rows = members
    .toSorted((one, other) => one.result.total.due.value - other.result.total.due.value)
    .map(({ member, result: { total, at, workers } }) => [
      member,
      ...cells(total, at),
      workers.alive,
    ])
  return table(['member', ...HEAD.slice(2), 'workers'], rows)
}

function nextText({ nextRetryAt, nextScheduledAt }: Stats['total'], at: Date): readonly string[] {
  const next = [
    nextRetryAt === null ? [] : `next retry in ${ageText(nextRetryAt.getTime() - at.getTime())}`,
    nextScheduledAt === null
      ? []
      : `next scheduled job in ${ageText(nextScheduledAt.getTime() - at.getTime())}`,
  ].flat()
  return next.length === 0 ? [] : [next.join(', ')]
}

const HEAD = [
  'queue',
  'kind',
  'due',
  'oldest',
  'scheduled',
  'retrying',
  'paused',
  'suspended',
  'running',
  'dead',
  'enqueued/min',
  'completed/min',
  'failed/min',
]

function cells(stats: Stats['total'] | QueueStats, at: Date): readonly Cell[] {
  const { due, scheduled, retrying, paused, running, dead, oldestDueAt, perMinute } = stats
  return [
    countText(due),
    oldestDueAt === null ? null : ageText(at.getTime() - oldestDueAt.getTime()),
    countText(scheduled),
    countText(retrying),
    countText(paused),
    countText(stats.suspended),
    running,
    countText(dead),
    perMinute.enqueued,
    perMinute.completed,
    perMinute.failed,
  ]
}

export function countText({ value, exact }: Count): string {
  return exact ? String(value) : `${value}+`
}

export function ageText(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1_000))
  if (seconds < 120) return `${seconds} s`
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`
  return `${Math.round(seconds / 3_600)} h`
}
