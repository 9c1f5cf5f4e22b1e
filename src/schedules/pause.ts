import type {
  PauseChange,
  PauseChangeResult,
  PauseState,
} from '../core/contracts/schedule-pauses.ts'
import { instantText } from '../core/time/instant-text.ts'
import { clientError } from '../errors.ts'
import { dateOrNull } from '../jobs/inspect/records.ts'
import type { DecisionParams } from '../journal/decisions.ts'
import type { RegisterContext } from './register.ts'
import { resumedFireAt } from './start.ts'
import { pauseSchedule, resumeSchedule } from './statements.ts'
import type { ScheduleRecordRow, ScheduleRow } from './statements.ts'

type Context = Pick<RegisterContext, 'executor' | 'runner'>

const MAX_ATTEMPTS = 10
const NOT_PAUSED: PauseState = { pausedSince: null, pausedBy: null, pausedWhy: null }

/**
 * Pauses or resumes a schedule. It reads the row, and writes only if that is still current. Otherwise it starts again.
 * So the comparison with `seen` is atomic with the write.
 */
export async function setPause(
  getRow: () => Promise<ScheduleRecordRow>,
  { isPaused, seen, ...decision }: Pick<PauseChange, 'isPaused' | 'seen'> & DecisionParams,
  context: Context,
): Promise<PauseChangeResult> {
  for (let tries = 0; tries < MAX_ATTEMPTS; tries += 1) {
    const row = await getRow()
    const before = toState(row)
    if (seen?.pausedSince !== undefined && seen.pausedSince !== before.pausedSince)
      return { outcome: 'conflict', before, after: before }
    if (isPaused === (row.paused_at !== null))
      return { outcome: 'unchanged', before, after: before }
    const after = await (isPaused ? pause : resume)(row, decision, context)
    if (after !== 'stale') return { outcome: 'changed', before, after }
  }
  throw clientError(
    `the schedule was changed during each attempt to ${isPaused ? 'pause' : 'resume'} it. Try again.`,
    { statement: (isPaused ? pauseSchedule : resumeSchedule).name, retryable: true },
  )
}

async function pause(
  { schedule }: ScheduleRow,
  decision: DecisionParams,
  { runner }: Context,
): Promise<PauseState | 'stale'> {
  const [paused] = await runner().run(pauseSchedule, { schedule, ...decision })
  if (paused === undefined) return 'stale'
  return toState({ ...paused, paused_by: decision.by, paused_why: decision.why })
}

async function resume(
  row: ScheduleRow,
  decision: DecisionParams,
  { executor, runner }: Context,
): Promise<PauseState | 'stale'> {
  const next = resumedFireAt(row, executor.clock.now())
  const resumed = await runner().run(resumeSchedule, {
    schedule: row.schedule,
    revision: row.revision,
    next_boundary: next === null ? null : instantText(next),
    ...decision,
  })
  return resumed.length === 0 ? 'stale' : NOT_PAUSED
}

function toState(
  row: Pick<ScheduleRecordRow, 'paused_at' | 'paused_by' | 'paused_why'>,
): PauseState {
  return {
    pausedSince: dateOrNull(row.paused_at)?.toISOString() ?? null,
    pausedBy: row.paused_by,
    pausedWhy: row.paused_why,
  }
}
