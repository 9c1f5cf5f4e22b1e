import type { JobErrorResponse } from '../../../api-types/jobs.ts'
import type { JobsFilter } from '../../../api-types/requests.ts'
import type { FullRoute, HiddenParams } from '../../store/route.ts'
import { STATE_FILTERS } from '../../format/states.ts'
import { AGES } from '../../format/parameters.ts'
import { fullTimeText } from '../../format/moment.ts'
import { zone } from '../../store/settings.ts'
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
  /** Only jobs that were created before this time. "Go to" sets it. */
  readonly from: string
  /** Not a filter, but a position in the list. */
  readonly cursor: string
}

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
  const state = STATE_FILTERS.find((status) => status === filters.state)
  const { kind, queue, group, schedule, parent, dedupKey, search, error } = filters
  return {
    ...(state === undefined ? {} : { state: [state] }),
    ...(kind === '' ? {} : { kind: [kind] }),
    ...(queue === '' ? {} : { queue: [queue] }),
    ...(group === '' ? {} : { group: [group] }),
    ...(age === undefined ? {} : { createdAfter: new Date(now - age).toISOString() }),
    ...(filters.from === '' ? {} : { createdBefore: filters.from }),
    ...(filters.ended === '' ? {} : { finishedAfter: filters.ended }),
    ...(schedule === '' ? {} : { schedule }),
    ...(parent === '' ? {} : { parent }),
    ...(dedupKey === '' ? {} : { dedupKey }),
    ...(search === '' ? {} : { search }),
    ...(error === null ? {} : { error }),
  }
}

export type FilterName = Exclude<keyof JobFilters, 'cursor'>

export interface ActiveFilter {
  readonly name: FilterName
  readonly label: string
  /** The filters that remain without it. */
  readonly without: JobFilters
}

export function activeFilters(filters: JobFilters): readonly ActiveFilter[] {
  const { state, kind, queue, group, created, from, ended } = filters
  const { schedule, parent, dedupKey, search, error } = filters
  const labels: readonly (readonly [FilterName, string | null])[] = [
    ['state', state],
    ['kind', kind && `of kind ${kind}`],
    ['queue', queue && `in queue ${queue}`],
    ['group', group && `of group ${group}`],
    ['created', created && `created ${AGES.find(([name]) => name === created)?.[1]}`],
    ['from', from && `created before ${timeText(from)}`],
    ['ended', ended && `ended after ${timeText(ended)}`],
    ['schedule', schedule && `of schedule ${schedule}`],
    ['parent', parent && `called by ${parent}`],
    ['dedupKey', dedupKey && `with key ${dedupKey}`],
    ['search', search && `matching “${search}”`],
    ['error', error && `with error ${errorLine(error)}`],
  ]
  return labels.flatMap(([name, label]) => {
    const without = { ...filters, [name]: name === 'error' ? null : '', cursor: '' }
    return label ? { name, label, without } : []
  })
}

function timeText(time: string): string {
  return fullTimeText(Date.parse(time), zone.get()).replace(/\.\d+/, '')
}

/** `dead jobs of kind charge-card` */
export function describeFilters(filters: JobFilters): string {
  const labels = activeFilters(filters).map(({ label }) => label)
  const first = filters.state === '' ? 'all' : labels.shift()
  return [`${first} jobs`, ...labels].join(' ')
}
