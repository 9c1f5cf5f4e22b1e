import type { ErrorAnswer, StateName, WaitingName } from '../../../api-types/jobs.ts'
import type { JobsFilter } from '../../../api-types/requests.ts'
import type { FullPlace, Hidden } from '../../store/place.ts'
import { DOINGS } from '../../format/states.ts'

/** The filters of the page, as stored in the URL and the history entry. */
export interface Wanted {
  readonly state: string
  readonly kind: string
  readonly queue: string
  /** The maximum age: `1h`. */
  readonly created: string
  readonly schedule: string
  readonly parent: string
  readonly dedupKey: string
  readonly text: string
  readonly error: ErrorAnswer | null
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

export function wantedOf({ query, hidden }: Pick<FullPlace, 'query' | 'hidden'>): Wanted {
  const text = (name: string): string => query.get(name) ?? ''
  return {
    state: text('state'),
    kind: text('kind'),
    queue: text('queue'),
    created: text('created'),
    schedule: text('schedule'),
    parent: text('parent'),
    from: text('from'),
    cursor: text('cursor'),
    dedupKey: hidden.dedupKey ?? '',
    text: hidden.text ?? '',
    error: hidden.error ?? null,
  }
}

/** Splits the filters into those for the URL and those that must not appear in it. */
export function placeOf(wanted: Wanted): { query: Record<string, string>; hidden: Hidden } {
  const { dedupKey, text, error, ...query } = wanted
  return {
    query,
    hidden: {
      ...(dedupKey === '' ? {} : { dedupKey }),
      ...(text === '' ? {} : { text }),
      ...(error === null ? {} : { error }),
    },
  }
}

/** The filter as the API takes it. `now` is the server's time. */
export function filterOf(wanted: Wanted, now: number): JobsFilter {
  const age = AGES.find(([name]) => name === wanted.created)?.[2]
  const state = stateOf(wanted.state)
  const { kind, queue, schedule, parent, dedupKey, text, error } = wanted
  return {
    ...(state === null ? {} : { state: [state] }),
    ...(kind === '' ? {} : { kind: [kind] }),
    ...(queue === '' ? {} : { queue: [queue] }),
    ...(age === undefined ? {} : { createdAfter: new Date(now - age).toISOString() }),
    ...(schedule === '' ? {} : { schedule }),
    ...(parent === '' ? {} : { parent }),
    ...(dedupKey === '' ? {} : { dedupKey }),
    ...(text === '' ? {} : { text }),
    ...(error === null ? {} : { error }),
  }
}

function stateOf(name: string): StateName | WaitingName | null {
  return DOINGS.find((doing) => doing === name) ?? null
}

/** For each active filter: its label, and the filters that remain without it. */
export function filterWords(
  wanted: Wanted,
): readonly (readonly [words: string, without: Wanted])[] {
  const { state, kind, queue, created, schedule, parent, dedupKey, text, error } = wanted
  const age = AGES.find(([name]) => name === created)?.[1]
  const words: (readonly [string, Wanted])[] = []
  if (state !== '') words.push([state, { ...wanted, state: '' }])
  if (kind !== '') words.push([`of kind ${kind}`, { ...wanted, kind: '' }])
  if (queue !== '') words.push([`in queue ${queue}`, { ...wanted, queue: '' }])
  if (age !== undefined) words.push([`created ${age}`, { ...wanted, created: '' }])
  if (schedule !== '') words.push([`of schedule ${schedule}`, { ...wanted, schedule: '' }])
  if (parent !== '') words.push([`called by ${parent}`, { ...wanted, parent: '' }])
  if (dedupKey !== '') words.push([`with key ${dedupKey}`, { ...wanted, dedupKey: '' }])
  if (text !== '') words.push([`whose input contains “${text}”`, { ...wanted, text: '' }])
  if (error !== null) {
    words.push([`with error ${error.name}: ${error.message}`, { ...wanted, error: null }])
  }
  return words
}

/** `dead jobs of kind charge-card` */
export function filterSentence(wanted: Wanted): string {
  const words = filterWords(wanted).map(([text]) => text)
  const first = wanted.state === '' ? 'all' : words.shift()
  return [`${first} jobs`, ...words].join(' ')
}
