import type { ComponentChildren, VNode } from 'preact'
import { Icon, PAGE_INFO } from '../layout/page-info.tsx'
import { route } from '../store/route.ts'

/**
 * A column. On a phone a row has two lines: `main` starts the first, `side` ends it, `more` is the second,
 * and the others are hidden.
 */
export interface Column {
  readonly label: string
  readonly className?: string
  readonly title?: string
  readonly sort?: Sort | undefined
}

export interface Sort {
  /** The current sort order; null if the rows are not sorted by this column. */
  readonly order: 'ascending' | 'descending' | null
  readonly run: () => void
}

interface TableProps {
  readonly label: string
  readonly columns: readonly (Column | null)[]
  readonly class?: string
  /** Replaced by blank rows while loading, so that the table already has its final size. */
  readonly children: ComponentChildren
  readonly isLoading?: boolean
}

const EMPTY_ROWS = 8

export function Table({
  label,
  columns,
  children,
  isLoading = false,
  ...props
}: TableProps): VNode {
  const shown = columns.filter((column) => column !== null)
  return (
    <div class="wide">
      <table class={`rows ${props.class ?? ''}`} aria-label={label} aria-busy={isLoading}>
        <thead>
          <tr>
            {shown.map((column) => (
              <Heading key={column.label} {...column} />
            ))}
          </tr>
        </thead>
        <tbody>{isLoading ? <EmptyRows columns={shown.length} /> : children}</tbody>
      </table>
    </div>
  )
}

function Heading({ label, className, title, sort }: Column): VNode {
  return (
    <th scope="col" class={className} title={title} aria-sort={sort?.order ?? undefined}>
      {sort === undefined ? (
        label
      ) : (
        <button type="button" class="sort" onClick={sort.run}>
          {label}
          {sort.order === null ? '' : sort.order === 'ascending' ? ' ↑' : ' ↓'}
        </button>
      )}
    </th>
  )
}

function EmptyRows({ columns }: { columns: number }): VNode {
  return (
    <>
      {Array.from({ length: EMPTY_ROWS }, (_, row) => (
        <tr key={row} class="blank">
          <td colSpan={columns}>&nbsp;</td>
        </tr>
      ))}
    </>
  )
}

/** The empty state of a table: why it is empty, and what would fill it. */
export function Empty({ children }: { children: ComponentChildren }): VNode {
  return <p class="empty">{children}</p>
}

interface EmptyPageProps {
  readonly title: string
  /** Code that would fill the page. */
  readonly example?: string
  readonly children?: ComponentChildren
}

/** The empty state of a whole page. */
export function EmptyPage({ title, example, children }: EmptyPageProps): VNode {
  return (
    <div class="empty">
      <Icon path={PAGE_INFO[route.get().page].icon} />
      <h2>{title}</h2>
      <p>{children}</p>
      {example === undefined ? null : <pre tabIndex={0}>{example}</pre>}
    </div>
  )
}
