import type { PageName } from '../../api-types/overview.ts'

/**
 * A route of the dashboard, as in `?page=jobs&state=dead`. It is in the query, because a login never sees the fragment,
 * and because a longer path would have to be routed by each framework and proxy.
 */
export interface Route {
  readonly page: PageName
  /** The item that the page shows, such as a job id or a queue name. */
  readonly of: string | null
  readonly query: URLSearchParams
}

/** The pages of the header, in its order. The first ten have a digit as their shortcut. */
export const PAGES: readonly (readonly [name: PageName, title: string])[] = [
  ['overview', 'Overview'],
  ['jobs', 'Jobs'],
  ['failures', 'Failures'],
  ['queues', 'Queues'],
  ['workers', 'Workers'],
  ['schedules', 'Schedules'],
  ['streams', 'Streams'],
  ['locks', 'Locks'],
  ['outboxes', 'Outboxes'],
  ['audit', 'Audit log'],
  ['kinds', 'Kinds'],
  ['server', 'Server'],
]

/** Parses the query of a URL. Without a known page it leads to the overview. */
export function parseRoute(search: string): Route {
  const query = new URLSearchParams(search)
  const page = PAGES.find(([known]) => known === query.get('page'))?.[0]
  const of = page === undefined ? null : query.get('id') || null
  for (const name of ['page', 'id', 'member']) query.delete(name)
  return { page: page ?? 'overview', of, query }
}

export type Query = Readonly<Record<string, string | readonly string[] | null | undefined>>

/** Builds the relative URL of a route. */
export function routeUrl(page: PageName, of: string | null = null, query: Query = {}): string {
  return queryText({ page, id: of, ...query })
}

/** Builds the query of a URL, with its `?`. Null or empty fields are omitted. */
export function queryText(query: Query): string {
  const params = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) {
    for (const one of typeof value === 'string' ? [value] : (value ?? [])) {
      if (one !== '') params.append(name, one)
    }
  }
  return params.size === 0 ? '' : `?${params.toString()}`
}
