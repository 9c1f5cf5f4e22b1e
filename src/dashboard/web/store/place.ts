import type { ErrorAnswer } from '../../api-types/jobs.ts'
import { readFragment } from '../format/fragment.ts'
import type { Place } from '../format/fragment.ts'
import { createValue } from './value.ts'
import type { Value } from './value.ts'

/**
 * Keys, search text and lock names may contain personal data. They are kept in the state of the history
 * entry, never in the URL.
 */
export interface Hidden {
  readonly dedupKey?: string
  readonly text?: string
  readonly name?: string
  /** The cursors of the newer pages of a list, for paging back. */
  readonly trail?: readonly string[]
  /** The error of a group of failures. */
  readonly error?: ErrorAnswer
}

export interface FullPlace extends Place {
  readonly hidden: Hidden
}

export const place: Value<FullPlace> = createValue(current())

function current(): FullPlace {
  const hidden: unknown = history.state
  return { ...readFragment(location.hash), hidden: hidden ?? {} }
}

/** Navigates to a fragment. `replace` replaces the current history entry, for example while typing a filter. */
export function go(fragment: string, hidden: Hidden = {}, isSame = false): void {
  if (isSame) history.replaceState(hidden, '', fragment)
  else history.pushState(hidden, '', fragment)
  place.set(current())
}

addEventListener('popstate', () => place.set(current()))
