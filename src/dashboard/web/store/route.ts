import type { JobErrorResponse } from '../../api-types/jobs.ts'
import { parseFragment } from '../format/fragment.ts'
import type { Route } from '../format/fragment.ts'
import { createValue } from './value.ts'
import type { Value } from './value.ts'

/**
 * Keys, groups, search text and lock names may contain personal data. They are kept in the state of the history
 * entry, never in the URL.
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

export interface FullRoute extends Route {
  readonly hidden: HiddenParams
}

export const route: Value<FullRoute> = createValue(current())

function current(): FullRoute {
  const hidden: unknown = history.state
  return { ...parseFragment(location.hash), hidden: hidden ?? {} }
}

/** Navigates to a fragment. `replace` replaces the current history entry, for example while typing a filter. */
export function navigate(fragment: string, hidden: HiddenParams = {}, replace = false): void {
  if (replace) history.replaceState(hidden, '', fragment)
  else history.pushState(hidden, '', fragment)
  route.set(current())
}

addEventListener('popstate', () => route.set(current()))
