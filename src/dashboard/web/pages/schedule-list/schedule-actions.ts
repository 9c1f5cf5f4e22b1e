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

// Each action names the pause that the operator saw, and each undo the pause that its action has left.

export function pause(name: string, why: string): Promise<unknown> {
  const body = { name, ...filledFields({ why }), seen: { pausedSince: null } }
  return mutate<PauseScheduleResponse>('schedules/pause', body, ({ after }) => ({
    text: `${name} was paused.`,
    undo: { label: 'Resume', run: () => resume(name, after.pausedSince) },
  }))
}

export function resume(name: string, pausedSince: string | null): Promise<unknown> {
  const body = { name, seen: { pausedSince } }
  return mutate<PauseScheduleResponse>('schedules/resume', body, ({ before }) => ({
    text: `${name} was resumed.`,
    undo: { label: 'Pause it again', run: () => pause(name, before.pausedWhy ?? '') },
  }))
}
