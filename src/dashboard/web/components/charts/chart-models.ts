import { formatNumber, sum } from '../../../../core/numbers.ts'
import type { TimeRange } from '../../../../core/time/time-ranges.ts'
import type { ChartsResponse, ChartStepResponse } from '../../../api-types/charts.ts'
import { distanceText, percentileText } from '../../format/duration.ts'
import { dayText, minuteText } from '../../format/moment.ts'
import type { Zone } from '../../format/moment.ts'
import { countText } from '../../format/numbers.ts'

/** A line or a set of bars. */
export interface Series {
  readonly label: string
  /** A CSS variable. */
  readonly colour: string
  readonly shape: 'line' | 'area' | 'bars' | 'thin-bars'
  /** Null leaves a gap. */
  readonly value: (step: ChartStepResponse) => number | null
  readonly text: (step: ChartStepResponse) => string
}

/** What a chart shows, for its plot, its legend and its table. */
export interface ChartModel {
  readonly title: string
  /** The values of a `count` add up, and that of the last step still grows. */
  readonly measure: 'count' | 'duration' | 'level'
  /** Followed by the length of a step. */
  readonly unit: string
  readonly series: readonly Series[]
  /** Followed by the range. */
  readonly empty: string
  /** The only range that has these data. Default: all. */
  readonly range?: TimeRange
  /** What a reader must know about these steps. */
  readonly note?: (steps: readonly ChartStepResponse[]) => string | null
}

function counted(
  name: 'enqueued' | 'completed' | 'failed' | 'dead',
): Pick<Series, 'value' | 'text'> {
  return { value: (step) => step[name], text: (step) => formatNumber(step[name]) }
}

/** The lines and the note of a chart of percentiles. `none` describes a step without a value. */
function timed(field: 'waitMs' | 'runMs', none: string): Pick<ChartModel, 'series' | 'note'> {
  const line = (name: 'p50' | 'p95'): Pick<Series, 'value' | 'text'> => ({
    value: (step) => step[field]?.[name] ?? null,
    text: ({ [field]: times = null }) => (times === null ? none : percentileText(times, name)),
  })
  return {
    series: [
      { label: 'p95', colour: '--chart-violet', shape: 'line', ...line('p95') },
      { label: 'Median', colour: '--chart-blue', shape: 'area', ...line('p50') },
    ],
    note: (steps) =>
      steps.some((step) => step[field]?.isRough === true)
        ? 'Some values are rough: an older release counted them in wide buckets.'
        : null,
  }
}

export const CHARTS: readonly ChartModel[] = [
  {
    title: 'Throughput',
    measure: 'count',
    unit: 'jobs per',
    series: [
      { label: 'Completed', colour: '--chart-green', shape: 'area', ...counted('completed') },
      { label: 'Enqueued', colour: '--chart-blue', shape: 'line', ...counted('enqueued') },
    ],
    empty: 'No job was enqueued or completed',
  },
  {
    title: 'Failures',
    measure: 'count',
    unit: 'per',
    series: [
      { label: 'Failed runs', colour: '--chart-amber', shape: 'bars', ...counted('failed') },
      { label: 'Dead jobs', colour: '--chart-red', shape: 'thin-bars', ...counted('dead') },
    ],
    empty: 'Nothing failed',
  },
  {
    title: 'Wait time',
    measure: 'duration',
    unit: 'from due to start, per',
    ...timed('waitMs', 'no job started'),
    empty: 'No job started',
  },
  {
    title: 'Run time',
    measure: 'duration',
    unit: 'of runs that ended, per',
    ...timed('runMs', 'no run ended'),
    empty: 'No run ended',
    range: '1h',
  },
  {
    title: 'Backlog',
    measure: 'level',
    unit: 'highest sample per',
    series: [
      {
        label: 'Due jobs',
        colour: '--chart-blue',
        shape: 'area',
        value: ({ backlog }) => backlog?.value ?? null,
        text: ({ backlog }) => (backlog === null ? 'no sample' : countText(backlog)),
      },
    ],
    empty: 'No worker counted the due jobs',
    // The sample of the last step may be yet to come.
    note: (steps) =>
      steps.slice(0, -1).some(({ backlog }) => backlog === null)
        ? 'Workers count the due jobs once a minute. A gap has no sample.'
        : null,
  },
]

/** A backlog or a wait of 0 is a measurement, so only counts are empty at 0. */
export function isEmpty({ series, measure }: ChartModel, { steps }: ChartsResponse): boolean {
  const nothing = measure === 'count' ? 0 : null
  return series.every(({ value }) => steps.every((step) => value(step) === nothing))
}

/** The figure beside a label of the legend: the sum of counts, and otherwise the peak. */
export function summaryText(
  { measure }: ChartModel,
  { value, text }: Series,
  { steps }: ChartsResponse,
): string {
  const values = steps.map((step) => value(step) ?? -1)
  if (measure === 'count') return formatNumber(sum(values))
  const peak = steps[values.indexOf(Math.max(...values))]
  if (peak === undefined) return ''
  // A backlog may have been higher between two samples.
  return `${measure === 'level' ? 'highest sample' : 'peak'} ${text(peak)}`
}

const UNITS: Readonly<Record<number, string>> = {
  60_000: 'minute',
  86_400_000: 'day',
}

/** `jobs per minute`, `highest sample per 6 h` */
export function unitText({ unit }: ChartModel, { everyMs }: ChartsResponse): string {
  return `${unit} ${UNITS[everyMs] ?? distanceText(everyMs)}`
}

/** `18 Dec 14:00 – 16:00`. A day in UTC is not one in local time, so the times are always given. */
export function stepText(
  { from, everyMs, steps }: ChartsResponse,
  index: number,
  zone: Zone,
): string {
  const start = Date.parse(from) + index * everyMs
  const end = start + everyMs
  const day = dayText(start, zone)
  const head = `${day} ${minuteText(start, zone)}`
  if (index === steps.length - 1) return `${head} – now`
  const endDay = dayText(end, zone)
  return `${head} – ${endDay === day ? '' : `${endDay} `}${minuteText(end, zone)}`
}
