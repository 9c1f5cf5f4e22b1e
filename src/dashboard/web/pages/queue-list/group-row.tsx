import type { VNode } from 'preact'
import type { GroupResponse } from '../../../api-types/operations.ts'
import type { LimitsResponse } from '../../../api-types/values.ts'
import { Glyph } from '../../components/glyph.tsx'
import { CountCell } from '../../components/labels.tsx'
import { Hold } from '../../components/limit-summary.tsx'
import { NameLink } from '../../components/link.tsx'
import { Since } from '../../components/time.tsx'
import { limitsText, runningText } from '../../format/limits.ts'
import { endHold, resume } from './queue-actions.ts'

interface GroupRowProps {
  readonly queue: string
  readonly perGroup: LimitsResponse
  readonly of: GroupResponse
  /** Null for a read-only viewer. */
  readonly open: ((dialog: 'pause' | 'limit') => void) | null
}

export function GroupRow({ queue, perGroup, of, open }: GroupRowProps): VNode {
  const { group, running, due, oldestDueAt, isPaused, heldUntil, override } = of
  const { concurrency } = { ...perGroup, ...override }
  const target = { queue, group }
  const button = (label: string, run: () => unknown): VNode => (
    <button type="button" aria-label={`${label} ${group}`} onClick={run}>
      {label}
    </button>
  )
  return (
    <tr>
      <td class="k">
        <NameLink page="jobs" query={{ queue }} hidden={{ group }} isRow name={group} />
      </td>
      <td class={`n busy ${running === 0 ? 'faint' : ''}`}>{runningText(running, concurrency)}</td>
      <CountCell class="n backlog" of={due} />
      <td class="n w dim">{oldestDueAt === null ? null : <Since at={oldestDueAt} />}</td>
      <td class="line">
        {isPaused ? (
          <span class="hold">
            <Glyph name="paused" /> paused
          </span>
        ) : null}
        <Hold until={heldUntil} />
      </td>
      <td class="line">{override === null ? null : limitsText(override)}</td>
      {open === null ? null : (
        <td class="act line">
          {heldUntil === null || isPaused ? null : button('End hold', () => endHold(target))}
          {isPaused ? button('Resume', () => resume(target)) : button('Pause', () => open('pause'))}
          {button('Limit', () => open('limit'))}
        </td>
      )}
    </tr>
  )
}
