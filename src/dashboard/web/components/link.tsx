import type { ComponentChildren, VNode } from 'preact'
import type { PageName } from '../../api-types/overview.ts'
import { linkTo } from '../store/route.ts'
import type { HiddenParams } from '../store/route.ts'
import { routeUrl } from '../format/route-url.ts'
import type { Query } from '../format/route-url.ts'
import { Name } from './labels.tsx'

interface LinkProps {
  readonly page: PageName
  readonly of?: string | null
  readonly query?: Query
  /** Values that must not appear in the URL. */
  readonly hidden?: HiddenParams
  readonly children: ComponentChildren
  /** Marks the link that opens a row, for `j`, `k` and Enter. */
  readonly isRow?: boolean
}

/** A link to a route of the dashboard. */
export function Link({
  page,
  of = null,
  query = {},
  hidden,
  children,
  isRow = false,
}: LinkProps): VNode {
  return (
    <a {...linkTo(routeUrl(page, of, query), hidden)} data-row={isRow ? '' : undefined}>
      {children}
    </a>
  )
}

/** A link that shows a name, by default that of its queue, kind or worker. */
export function NameLink({
  name,
  ...link
}: Omit<LinkProps, 'children'> & { name?: string }): VNode {
  return (
    <Link {...link}>
      <Name>{name ?? link.of ?? ''}</Name>
    </Link>
  )
}
