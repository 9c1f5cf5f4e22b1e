import type { VNode } from 'preact'
import type { GroupResponse } from '../../../api-types/queues.ts'
import type { LimitsResponse } from '../../../api-types/values.ts'
import { ActionButton } from '../../components/action-button.tsx'
import { showDialog } from '../../components/dialog-host.tsx'
import { Glyph } from '../../components/glyph.tsx'
import { CountCell } from '../../components/labels.tsx'
import { Hold } from '../../components/limit-summary.tsx'
import { NameLink } from '../../components/link.tsx'
import { Since } from '../../components/time.tsx'
import { limitsText, runningText } from '../../format/limits.ts'
import { LimitsDialog } from './limits-dialog.tsx'
import { PauseDialog } from './pause-dialog.tsx'
import { endHold, resume } from './queue-actions.ts'

interface GroupRowProps {
  readonly queue: string
  readonly perGroup: LimitsResponse
  readonly of: GroupResponse
  readonly mayOperate: boolean
}

export function GroupRow({ queue, perGroup, of, mayOperate }: GroupRowProps): VNode {
  const { group, running, due, oldestDueAt, isPaused, pausedSince, heldUntil, override } = of
  const { concurrency } = { ...perGroup, ...override }
  const target = { queue, group }
  const button = (label: string, send: () => Promise<void>): VNode => (
    <ActionButton aria-label={`${label} ${group}`} send={send}>
      {label}
    </ActionButton>
  )
  const openPause = async (): Promise<void> =>
    showDialog((close) => <PauseDialog {...{ target, close }} />)
  const openLimits = async (): Promise<void> =>
    showDialog((close) => (
      <LimitsDialog {...{ target, close }} override={override ?? {}} inherited={perGroup} />
    ))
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
      {!mayOperate ? null : (
        <td class="act line">
          {heldUntil === null || isPaused
            ? null
            : button('End hold', () => endHold(target, heldUntil))}
          {isPaused
            ? button('Resume', () => resume(target, pausedSince))
            : button('Pause', openPause)}
          {button('Limit', openLimits)}
        </td>
      )}
    </tr>
  )
}
