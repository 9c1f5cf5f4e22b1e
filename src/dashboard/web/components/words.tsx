import type { ComponentChildren, VNode } from 'preact'
import { formatNumber } from '../../../core/numbers.ts'
import type { PageName } from '../../api-types/overview.ts'
import type { CountAnswer } from '../../api-types/values.ts'
import { go } from '../store/place.ts'
import type { Hidden } from '../store/place.ts'
import { fragmentOf } from '../format/fragment.ts'
import { countText } from '../format/numbers.ts'
import { capitalized } from '../format/states.ts'
import type { Doing } from '../format/states.ts'
import { Glyph } from './glyph.tsx'

/** A stored name on one line, truncated if too long. Its text direction does not affect its neighbours. */
export function Name({ children }: { children: string }): VNode {
  return (
    <bdi class="name" title={children.length > 24 ? children : undefined}>
      {children === '' ? '(no name)' : children}
    </bdi>
  )
}

/** A number. Zeros are dimmed, so that other values stand out. */
export function Count({ of }: { of: number | CountAnswer }): VNode {
  const count = typeof of === 'number' ? { value: of, exact: true } : of
  if (count.value === 0) return <span class="faint">0</span>
  if (count.exact) return <>{formatNumber(count.value)}</>
  const title = `There are more: counted up to ${formatNumber(count.value)}.`
  return <span title={title}>{countText(count)}</span>
}

/** A state: its glyph and its label. */
export function State({ of }: { of: Doing }): VNode {
  return (
    <span class={`state ${of}`}>
      <Glyph name={of} /> {capitalized(of)}
    </span>
  )
}

interface LinkProps {
  readonly page: PageName
  readonly of?: string | null
  readonly query?: Parameters<typeof fragmentOf>[2]
  /** Values that must not appear in the URL. */
  readonly hidden?: Hidden
  readonly children: ComponentChildren
  /** Marks the link that opens a row, for `j`, `k` and Enter. */
  readonly isRow?: boolean
}

/** A link to a route of the dashboard. */
export function To({
  page,
  of = null,
  query = {},
  hidden,
  children,
  isRow = false,
}: LinkProps): VNode {
  const href = fragmentOf(page, of, query)
  const open = (event: MouseEvent): void => {
    if (hidden === undefined || event.ctrlKey || event.metaKey || event.shiftKey) return
    event.preventDefault()
    go(href, hidden)
  }
  return (
    <a href={href} onClick={open} data-row={isRow ? '' : undefined}>
      {children}
    </a>
  )
}
