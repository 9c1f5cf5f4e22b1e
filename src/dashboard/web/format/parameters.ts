import { TIME_RANGES } from '../../../core/time/time-ranges.ts'
import type { PageName } from '../../api-types/overview.ts'
import { WORKER_STATUSES } from '../../worker-filter.ts'
import type { Route } from './route-url.ts'
import { STATE_FILTERS } from './states.ts'

/** The values of the job list's `created`. */
export const AGES: readonly (readonly [name: string, text: string, ms: number])[] = [
  ['15m', 'in the last 15 min', 900_000],
  ['1h', 'in the last hour', 3_600_000],
  ['1d', 'in the last day', 86_400_000],
  ['7d', 'in the last 7 days', 604_800_000],
]

type Check = (value: string) => boolean

/** The page shows any value, and the server names one that is invalid. */
const isText: Check = () => true
const isTime: Check = (value) => /^\d{4}-.*\d:\d/.test(value) && !Number.isNaN(Date.parse(value))

function isOneOf(known: readonly string[]): Check {
  return (value) => known.includes(value)
}

/**
 * The parameters that each page reads from its URL. A page never sees another one. Servers log URLs, so text that a viewer
 * types belongs in `HiddenParams`. The `error` of a failure is a hash, and these cursors hold only ids and times.
 */
const PARAMETERS: Partial<Record<PageName, Readonly<Record<string, Check>>>> = {
  overview: { last: isOneOf(TIME_RANGES), queue: isText, kind: isText },
  jobs: {
    state: isOneOf(STATE_FILTERS),
    kind: isText,
    queue: isText,
    created: isOneOf(AGES.map(([name]) => name)),
    ended: isTime,
    schedule: isText,
    parent: isText,
    from: isTime,
    cursor: isText,
  },
  failures: { last: isText, kind: isText, error: isText },
  queues: { last: isOneOf(TIME_RANGES), kind: isText },
  workers: { queue: isText, kind: isText, status: isOneOf(WORKER_STATUSES) },
  audit: { what: isText, name: isText, cursor: isText },
}

export interface CheckedQuery {
  readonly query: URLSearchParams
  /** The parameters that were not understood: `state=Dead`. */
  readonly ignored: readonly string[]
}

/**
 * Keeps the first valid value of each parameter that the page reads. On a list, any other parameter may be a mistyped filter.
 * Elsewhere it cannot change what is meant, and was probably added by a login or a mail tool, as `utm_source` always is.
 */
export function checkQuery({ page, of, query: given }: Route): CheckedQuery {
  const isJob = page === 'jobs' && of !== null
  const checks = new Map(Object.entries(isJob ? {} : (PARAMETERS[page] ?? {})))
  const isList = of === null && page !== 'overview'
  const query = new URLSearchParams()
  const ignored: string[] = []
  for (const [name, value] of given) {
    const check = checks.get(name)
    if (check === undefined ? !isList || name.startsWith('utm_') : value === '') continue
    if (check?.(value) === true && !query.has(name)) query.set(name, value)
    else ignored.push(`${name}=${value}`)
  }
  return { query, ignored }
}
