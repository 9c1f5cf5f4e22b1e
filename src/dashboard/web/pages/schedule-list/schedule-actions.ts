import type { PauseScheduleResponse, RunScheduleResponse } from '../../../api-types/actions.ts'
import type { ScheduleResponse } from '../../../api-types/schedules.ts'
import { filledFields } from '../../components/fields.tsx'
import { enqueueOnce } from '../../store/mutate-once.ts'
import { mutate } from '../../store/mutate.ts'

export function runNow({ name, kind }: ScheduleResponse): Promise<unknown> {
  return enqueueOnce<RunScheduleResponse>({
    path: 'schedules/run',
    kind,
    subject: name,
    body: { name },
    idField: 'newId',
    inserted: `${name} enqueued a job.`,
    notes({ isEnded, isPaused }) {
      if (isEnded) return ['The schedule has ended, and does not start again.']
      return isPaused ? ['The schedule stays paused.'] : []
    },
  })
}

export function pause(name: string, why: string): Promise<unknown> {
  const body = { name, ...filledFields({ why }) }
  return mutate<PauseScheduleResponse>('schedules/pause', body, ({ changed }) =>
    changed
      ? { text: `${name} was paused.`, undo: { label: 'Resume', run: () => resume(name) } }
      : { text: `Nothing changed: ${name} is paused already.` },
  )
}

export function resume(name: string): Promise<unknown> {
  return mutate<PauseScheduleResponse>('schedules/resume', { name }, ({ changed, pausedWhy }) =>
    changed
      ? {
          text: `${name} was resumed.`,
          undo: { label: 'Pause it again', run: () => pause(name, pausedWhy ?? '') },
        }
      : { text: `Nothing changed: ${name} is not paused.` },
  )
}
