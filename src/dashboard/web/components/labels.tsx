import type { VNode } from 'preact'
import type { CountResponse } from '../../api-types/values.ts'
import { countText } from '../format/numbers.ts'
import { capitalized } from '../../../core/format/sentence.ts'
import type { JobStatus } from '../format/states.ts'
import { Glyph } from './glyph.tsx'

/** A stored name on one line, truncated if too long. Its text direction does not affect its neighbours. */
export function Name({ children }: { children: string }): VNode {
  return (
    <bdi class="name" title={children.length > 24 ? children : undefined}>
      {children === '' ? '(no name)' : children}
    </bdi>
  )
}

/** A job's group. Null: it is hidden, which must not look like having none. */
export function GroupName({ of }: { of: string | null | undefined }): VNode | null {
  if (of === undefined) return null
  return of === null ? <span class="faint">hidden</span> : <Name>{of}</Name>
}

/** A number. Zeros are dimmed, so that other values stand out. */
export function Count({ of }: { of: number | CountResponse }): VNode {
  const count = typeof of === 'number' ? { value: of, exact: true } : of
  if (!count.exact)
    return <span title="There may be more: not all were counted.">{countText(count)}</span>
  return count.value === 0 ? <span class="faint">0</span> : <>{countText(count)}</>
}

/** A state: its glyph and its label. */
export function State({ of }: { of: JobStatus }): VNode {
  return (
    <span class={`state ${of}`}>
      <Glyph name={of} /> {capitalized(of)}
    </span>
  )
}

export function CountCell(props: { class: string; of: number | CountResponse }): VNode {
  return (
    <td class={props.class}>
      <Count of={props.of} />
    </td>
  )
}

export function ProblemTag({ text }: { text: string }): VNode {
  return (
    <span class="tag dead">
      <Glyph name="warn" tone="dead" /> {text}
    </span>
  )
}
