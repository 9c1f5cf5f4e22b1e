import type { JobErrorResponse } from '../../api-types/jobs.ts'
import { parseRoute } from '../format/route-url.ts'
import type { Route } from '../format/route-url.ts'
import { checkQuery } from '../format/parameters.ts'
import type { CheckedQuery } from '../format/parameters.ts'
import { member } from './member.ts'
import { rememberScroll, storePlaces } from './place.ts'
import { createValue } from './value.ts'
import type { Value } from './value.ts'

/**
 * Keys, groups, search text and lock names may contain personal data. They are kept in the state of the history
 * entry, never in the URL. The URL has only their names, as in `hidden=search`, so that a copy of it can tell
 * what it has lost.
 */
export interface HiddenParams {
  readonly group?: string
  readonly dedupKey?: string
  readonly search?: string
  readonly name?: string
  /** The cursor of the list of schedules, which encodes a name. */
  readonly after?: string
  /** The error of a group of failures. */
  readonly error?: JobErrorResponse
}

const HIDDEN_FILTERS: ReadonlyMap<string, string> = new Map([
  ['group', 'group'],
  ['dedupKey', 'key'],
  ['search', 'search text'],
  ['name', 'name'],
  ['error', 'error'],
  ['after', 'position'],
])

export interface FullRoute extends Route, CheckedQuery {
  readonly hidden: HiddenParams
  /** The hidden filters that the URL names and the history entry lacks: `search text`. */
  readonly lost: readonly string[]
  /** Identifies the history entry. Replacing the entry changes it. */
  readonly entry: string
}

export const route: Value<FullRoute> = createValue(current())

function current(): FullRoute {
  // A plain link or a typed URL creates an entry without a state.
  if (history.state?.entry === undefined) history.replaceState(toState(history.state ?? {}), '')
  const { entry, ...hidden }: HiddenParams & { entry: string } = history.state
  const parsed = parseRoute(location.search)
  const named = parsed.query.getAll('hidden')
  for (const name of HIDDEN_FILTERS.keys()) parsed.query.delete('hidden', name)
  const lost = named.flatMap((name) => (name in hidden ? [] : (HIDDEN_FILTERS.get(name) ?? [])))
  return { ...parsed, ...checkQuery(parsed), hidden, lost, entry }
}

function toState(hidden: HiddenParams): object {
  return { ...hidden, entry: crypto.getRandomValues(new Uint32Array(2)).join('-') }
}

/** The page shows something else than its URL asks for. */
export function hasDroppedFilters({ lost, ignored }: FullRoute): boolean {
  return lost.length > 0 || ignored.length > 0
}

/** Completes the URL of a route with the member of a fleet, and the names of the hidden filters. */
function fullUrl(url: string, hidden: HiddenParams = {}): string {
  const query = new URLSearchParams(url)
  if (member !== null) query.set('member', member)
  for (const [name, value] of Object.entries(hidden)) {
    const isSet = HIDDEN_FILTERS.has(name) && value !== ''
    if (isSet && !query.has('hidden', name)) query.append('hidden', name)
  }
  return `?${query.toString()}`
}

/** Navigates to the URL of a route. `replace` replaces the current history entry, for example while typing a filter. */
export function navigate(url: string, hidden: HiddenParams = {}, replace = false): void {
  if (replace) history.replaceState(toState(hidden), '', fullUrl(url, hidden))
  else history.pushState(toState(hidden), '', fullUrl(url, hidden))
  updateRoute()
}

/** The properties of a link to a route. A plain click follows it without loading the page again. */
export function linkTo(
  url: string,
  hidden?: HiddenParams,
): { readonly href: string; onClick(event: MouseEvent): void } {
  const href = fullUrl(url, hidden)
  return {
    href,
    onClick(event) {
      if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return
      event.preventDefault()
      navigate(url, hidden, hidden === undefined && href === location.search)
    },
  }
}

function updateRoute(): void {
  rememberScroll(route.get().entry)
  route.set(current())
}

// The browser would restore the position before the page is rendered.
history.scrollRestoration = 'manual'
addEventListener('popstate', updateRoute)
addEventListener('pagehide', () => {
  rememberScroll(route.get().entry)
  storePlaces()
})
