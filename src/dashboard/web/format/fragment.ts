import type { PageName } from '../../api-types/overview.ts'

/** A route of the dashboard, parsed from the URL fragment: `#/jobs?state=dead`. */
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

/** A fragment without a known page leads to the overview. */
export function parseFragment(fragment: string): Route {
  const [path = '', ...query] = fragment.replace(/^#?\/?/, '').split('?')
  const [name = '', ...rest] = path.split('/')
  const page = PAGES.find(([known]) => known === name)?.[0]
  return {
    page: page ?? 'overview',
    of: page === undefined || rest.length === 0 ? null : decoded(rest.join('/')),
    query: new URLSearchParams(query.join('?')),
  }
}

type Query = Readonly<Record<string, string | readonly string[] | null | undefined>>

/** Builds the fragment of a route. Null or empty fields of `query` are omitted. */
export function fragmentOf(page: PageName, of: string | null = null, query: Query = {}): string {
  const params = new URLSearchParams()
  for (const [name, value] of Object.entries(query)) {
    for (const one of typeof value === 'string' ? [value] : (value ?? [])) {
      if (one !== '') params.append(name, one)
    }
  }
  const path = page === 'overview' ? '' : page
  const text = params.size === 0 ? '' : `?${params.toString()}`
  return `#/${path}${of === null ? '' : `/${encodeURIComponent(of)}`}${text}`
}

/** A truncated or manually typed URL may not be validly encoded. */
function decoded(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
