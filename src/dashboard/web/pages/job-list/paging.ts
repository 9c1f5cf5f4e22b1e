import type { ListedJobResponse } from '../../../api-types/job-list.ts'

// A page turn continues from the first or last row that is shown. No other position is remembered, so it does not
// matter how the list has changed, or whether the rows were held.

/** A page has the jobs next to `cursor`, on the side that `order` leads to. Without a cursor it is an end of the list. */
export interface Position {
  readonly order: 'newest' | 'oldest'
  readonly cursor: string
}

// No cursor of the server has a dot.
const NEWER = 'newer.'

/** Reads the parameter `cursor` of the route. */
export function parsePosition(text: string): Position {
  return text.startsWith(NEWER)
    ? { order: 'oldest', cursor: text.slice(NEWER.length) }
    : { order: 'newest', cursor: text }
}

export interface ShownPage {
  /** Newest first. */
  readonly items: readonly ListedJobResponse[]
  /** When these rows were read, the list went on in the order of their position. */
  readonly hasMore: boolean
}

/** The parameter `cursor` of the page on each side. Null if there is none. */
export interface Turns {
  readonly newer: string | null
  readonly older: string | null
}

export function turnsFrom({ order, cursor }: Position, { items, hasMore }: ShownPage): Turns {
  const [first, last] = [items.at(0), items.at(-1)]
  // A search without a match so far has no row to continue from.
  if (first === undefined && hasMore) return { newer: null, older: null }
  const [hasNewer, hasOlder] =
    order === 'newest' ? [cursor !== '', hasMore] : [hasMore, cursor !== '']
  // Nothing lies beyond an empty page, so the way back starts at that end of the list.
  return {
    newer: hasNewer ? NEWER + (first?.cursor ?? '') : null,
    older: hasOlder ? (last?.cursor ?? '') : null,
  }
}
