import { pauseBriefly } from '../../../core/async/closed.ts'
import { encodeCursor } from '../../../core/contracts/list-cursors.ts'
import { checkInteger } from '../../../core/options.ts'
import { InvalidOptionError } from '../../../errors.ts'
import type { Cursor, Listing, Looked, Page, SearchListing } from './list-options.ts'

/**
 * Keyset pagination. A page ends with a cursor, the key after which the next page begins. So no row is missed or
 * repeated when others are added or deleted between two pages.
 */
export interface PageQuery {
  /** The last key of the previous page; null for the first page. */
  readonly after: string | null
  readonly limit: number
}

export interface KeyedPage<T> {
  readonly items: readonly T[]
  /** The key after which the next page begins; null on the last page. */
  readonly last: string | null
}

export interface ListingOptions {
  readonly limit?: number | undefined
  readonly cursor?: string | undefined
  readonly signal?: AbortSignal | undefined
  /** Checks the key in a cursor. */
  readonly isKey: (key: string) => boolean
}

export const DEFAULT_PAGE_SIZE = 100
const MAX_PAGE_SIZE = 10_000

/** A page of a search also says how far it went. */
export interface SearchedPage<T> extends KeyedPage<T> {
  readonly looked: Looked
}

export function listing<T>(
  options: ListingOptions,
  read: (query: PageQuery) => Promise<KeyedPage<T>>,
): Listing<T> {
  const { first, each } = pages(options, read)
  return {
    async page() {
      const page = await first()
      return page === null ? { items: [], next: null } : pageOf(page)
    },
    [Symbol.asyncIterator]: each,
  }
}

export function searchListing<T>(
  options: ListingOptions,
  read: (query: PageQuery) => Promise<SearchedPage<T>>,
): SearchListing<T> {
  const { first, each } = pages(options, read)
  return {
    async page() {
      const page = await first()
      if (page === null) return { items: [], next: null, looked: NOTHING_SCANNED }
      return { ...pageOf(page), looked: page.looked }
    },
    [Symbol.asyncIterator]: each,
  }
}

const NOTHING_SCANNED: Looked = { count: 0, until: null, ended: false }

interface Pages<P extends KeyedPage<unknown>> {
  /** Null if the limit is 0. */
  readonly first: () => Promise<P | null>
  readonly each: () => AsyncGenerator<P['items'][number], void>
}

function pages<P extends KeyedPage<unknown>>(
  options: ListingOptions,
  read: (query: PageQuery) => Promise<P>,
): Pages<P> {
  const limit = pageSizeOf(options.limit)
  const start = options.cursor === undefined ? null : decodeCursor(options.cursor, options.isKey)

  async function pageAfter(after: string | null, size: number): Promise<P> {
    if (options.signal?.aborted === true) await pauseBriefly()
    options.signal?.throwIfAborted()
    return read({ after, limit: size })
  }

  return {
    first: async () => (limit === 0 ? null : pageAfter(start, limit ?? DEFAULT_PAGE_SIZE)),
    async *each() {
      let after = start
      let remaining = limit ?? Number.POSITIVE_INFINITY
      while (remaining > 0) {
        const { items, last } = await pageAfter(after, Math.min(remaining, DEFAULT_PAGE_SIZE))
        yield* items
        remaining -= items.length
        if (last === null) return
        after = last
      }
    },
  }
}

function pageOf<T>({ items, last }: KeyedPage<T>): Page<T> {
  return { items, next: last === null ? null : cursorOf(last) }
}

// With a limit of 0 or less a page is empty.
function pageSizeOf(limit: number | undefined): number | undefined {
  if (limit === undefined) return undefined
  checkInteger('limit', limit, {
    max: MAX_PAGE_SIZE,
    advice: `pass an integer up to ${MAX_PAGE_SIZE}`,
  })
  return Math.max(0, limit)
}

export function cursorOf(key: string): Cursor {
  return asCursor(encodeCursor(key))
}

export function decodeCursor(cursor: string, isKey: (key: string) => boolean): string {
  const key = typeof cursor === 'string' ? Buffer.from(cursor, 'base64url').toString() : ''
  if (key !== '' && isKey(key)) return key
  throw new InvalidOptionError('cursor', cursor, 'pass the `next` of a page of the same listing')
}

/** The type says which list a cursor belongs to. At run time it is a string. */
function asCursor(text: string): Cursor {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the type has no value at run time
  return text as Cursor
}
