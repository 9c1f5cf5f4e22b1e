import type { JobErrorResponse } from '../../api-types/jobs.ts'
import { parseFragment } from '../format/fragment.ts'
import type { Route } from '../format/fragment.ts'
import { checkQuery } from '../format/parameters.ts'
import type { CheckedQuery } from '../format/parameters.ts'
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
  /** The cursors of the newer pages of a list, for paging back. */
  readonly trail?: readonly string[]
  /** The error of a group of failures. */
  readonly error?: JobErrorResponse
}

const HIDDEN_FILTERS: ReadonlyMap<string, string> = new Map([
  ['group', 'group'],
  ['dedupKey', 'key'],
  ['search', 'search text'],
  ['name', 'name'],
  ['error', 'error'],
])

export interface FullRoute extends Route, CheckedQuery {
  readonly hidden: HiddenParams
  /** The hidden filters that the URL names and the history entry lacks: `search text`. */
  readonly lost: readonly string[]
  /** Identifies the history entry. Replacing the entry changes it. */
  readonly entry: string
}

export const route: Value<FullRoute> = createValue(current())

/** How far the viewer had scrolled in each history entry when they left it. */
export const scrollPositions: Map<string, number> = new Map()

function current(): FullRoute {
  // A plain link or a typed URL creates an entry without a state.
  if (history.state?.entry === undefined) history.replaceState(toState(history.state ?? {}), '')
  const { entry, ...hidden }: HiddenParams & { entry: string } = history.state
  const parsed = parseFragment(location.hash)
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

/** Adds the names of the hidden filters to a fragment. */
export function withHiddenNames(fragment: string, hidden: HiddenParams = {}): string {
  const { query } = parseFragment(fragment)
  for (const [name, value] of Object.entries(hidden)) {
    const isSet = HIDDEN_FILTERS.has(name) && value !== ''
    if (isSet && !query.has('hidden', name)) query.append('hidden', name)
  }
  return query.size === 0 ? fragment : `${fragment.split('?')[0]}?${query.toString()}`
}

/** Navigates to a fragment. `replace` replaces the current history entry, for example while typing a filter. */
export function navigate(fragment: string, hidden: HiddenParams = {}, replace = false): void {
  const url = withHiddenNames(fragment, hidden)
  if (replace) history.replaceState(toState(hidden), '', url)
  else history.pushState(toState(hidden), '', url)
  updateRoute()
}

function updateRoute(): void {
  scrollPositions.set(route.get().entry, scrollY)
  route.set(current())
}

// The browser would restore the position before the page is rendered.
history.scrollRestoration = 'manual'
addEventListener('popstate', updateRoute)
