import type { JobErrorResponse } from '../../../api-types/jobs.ts'
import type { JobsFilter } from '../../../api-types/requests.ts'
import type { FullRoute, HiddenParams } from '../../store/route.ts'
import { JOB_STATUSES } from '../../format/states.ts'
import { errorLine } from '../../format/errors.ts'

/** The filters of the page, as stored in the URL and the history entry. */
export interface JobFilters {
  readonly state: string
  readonly kind: string
  readonly queue: string
  readonly group: string
  /** The maximum age: `1h`. */
  readonly created: string
  /** Only jobs that ended after this time. Links from findings and failures set it. */
  readonly ended: string
  readonly schedule: string
  readonly parent: string
  readonly dedupKey: string
  /** The text of the search box. The server interprets it. */
  readonly search: string
  readonly error: JobErrorResponse | null
  /** Not filters, but positions in the list. */
  readonly from: string
  readonly cursor: string
}

export const AGES: readonly (readonly [name: string, text: string, ms: number])[] = [
  ['15m', 'in the last 15 min', 900_000],
  ['1h', 'in the last hour', 3_600_000],
  ['1d', 'in the last day', 86_400_000],
  ['7d', 'in the last 7 days', 604_800_000],
]

export function filtersFromRoute({
  query,
  hidden,
}: Pick<FullRoute, 'query' | 'hidden'>): JobFilters {
  const text = (name: string): string => query.get(name) ?? ''
  return {
    state: text('state'),
    kind: text('kind'),
    queue: text('queue'),
    created: text('created'),
    ended: text('ended'),
    schedule: text('schedule'),
    parent: text('parent'),
    from: text('from'),
    cursor: text('cursor'),
    group: hidden.group ?? '',
    dedupKey: hidden.dedupKey ?? '',
    search: hidden.search ?? '',
    error: hidden.error ?? null,
  }
}

/** Splits the filters into those for the URL and those that must not appear in it. */
export function filtersToRoute(filters: JobFilters): {
  query: Record<string, string>
  hidden: HiddenParams
} {
  const { group, dedupKey, search, error, ...query } = filters
  return {
    query,
    hidden: {
      ...(group === '' ? {} : { group }),
      ...(dedupKey === '' ? {} : { dedupKey }),
      ...(search === '' ? {} : { search }),
      ...(error === null ? {} : { error }),
    },
  }
}

/** The filter as the API takes it. `now` is the server's time. */
export function toApiFilter(filters: JobFilters, now: number): JobsFilter {
  const age = AGES.find(([name]) => name === filters.created)?.[2]
  const state = JOB_STATUSES.find((status) => status === filters.state)
  const { kind, queue, group, schedule, parent, dedupKey, search, error } = filters
  return {
    ...(state === undefined ? {} : { state: [state] }),
    ...(kind === '' ? {} : { kind: [kind] }),
    ...(queue === '' ? {} : { queue: [queue] }),
    ...(group === '' ? {} : { group: [group] }),
    ...(age === undefined ? {} : { createdAfter: new Date(now - age).toISOString() }),
    ...(filters.ended === '' ? {} : { finishedAfter: filters.ended }),
    ...(schedule === '' ? {} : { schedule }),
    ...(parent === '' ? {} : { parent }),
    ...(dedupKey === '' ? {} : { dedupKey }),
    ...(search === '' ? {} : { search }),
    ...(error === null ? {} : { error }),
  }
}

/** For each active filter: its label, and the filters that remain without it. */
export function activeFilters(
  filters: JobFilters,
): readonly (readonly [labels: string, without: JobFilters])[] {
  const { state, kind, queue, group, created, schedule, parent, dedupKey, search, error } = filters
  const age = AGES.find(([name]) => name === created)?.[1]
  const labels: (readonly [string, JobFilters])[] = []
  if (state !== '') labels.push([state, { ...filters, state: '' }])
  if (kind !== '') labels.push([`of kind ${kind}`, { ...filters, kind: '' }])
  if (queue !== '') labels.push([`in queue ${queue}`, { ...filters, queue: '' }])
  if (group !== '') labels.push([`of group ${group}`, { ...filters, group: '' }])
  if (age !== undefined) labels.push([`created ${age}`, { ...filters, created: '' }])
  if (filters.ended !== '') labels.push([`ended after ${filters.ended}`, { ...filters, ended: '' }])
  if (schedule !== '') labels.push([`of schedule ${schedule}`, { ...filters, schedule: '' }])
  if (parent !== '') labels.push([`called by ${parent}`, { ...filters, parent: '' }])
  if (dedupKey !== '') labels.push([`with key ${dedupKey}`, { ...filters, dedupKey: '' }])
  if (search !== '') labels.push([`matching “${search}”`, { ...filters, search: '' }])
  if (error !== null) {
    labels.push([`with error ${errorLine(error)}`, { ...filters, error: null }])
  }
  return labels
}

/** `dead jobs of kind charge-card` */
export function describeFilters(filters: JobFilters): string {
  const labels = activeFilters(filters).map(([text]) => text)
  const first = filters.state === '' ? 'all' : labels.shift()
  return [`${first} jobs`, ...labels].join(' ')
}
