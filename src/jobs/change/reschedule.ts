import { checkOptions } from '../../core/options.ts'
import type { DurationInput } from '../../core/time/duration.ts'
import { checkDuration } from '../../core/time/duration.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { checkInstant } from '../../core/time/instant.ts'
import { checkStoredQueue } from '../../core/names.ts'
import { InvalidOptionError } from '../../errors.ts'
import { readDecision } from '../../journal/decisions.ts'
import { changeJobs, STEP_OPTIONS } from './bulk.ts'
import type { BulkContext, ChangedStep, Ids, StepOptions } from './bulk.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import type { Priority } from '../define/stamped-options.ts'
import { rescheduleJobs } from './reschedule-statements.ts'
import type { RescheduleParams } from './reschedule-statements.ts'
import { readOption } from '../define/stamped-options.ts'
import { queueOf } from '../../core/stored-queue.ts'
import type { TimeInput } from '../../core/time/instant.ts'

/**
 * The changes that `mill.jobs.reschedule` makes: a new time (`at` or `delay`), priority or queue.
 * Whatever you omit stays unchanged.
 */
export interface Reschedule {
  /** When the jobs are due. A time in the past means now. */
  at?: TimeInput | undefined
  /** How long from now the jobs are due. 0 means now. */
  delay?: DurationInput | undefined
  /** The new priority. */
  priority?: Priority | undefined
  /**
   * The new queue. The jobs keep their group, due time and options. A worker must serve this queue:
   * see its `queues` option.
   */
  queue?: string | undefined
}

/** Options for `mill.jobs.reschedule`. */
export type RescheduleOptions = StepOptions

/** Changes when pending jobs are due, their priority or their queue. Jobs in other states stay as they are. */
export function reschedule(
  which: Ids | JobFilter,
  to: Reschedule,
  { options, context }: { readonly options: RescheduleOptions; readonly context: BulkContext },
): Promise<ChangedStep> {
  checkOptions('reschedule()', options, STEP_OPTIONS)
  const changes = { ...toRescheduleParams(to), ...readDecision(options) }
  const hasTime = changes.due_at !== null || changes.delay_ms !== null

  async function apply(ids: string, states: string): Promise<readonly string[]> {
    const hint_until = context.hintUntil()
    const rows = await context.runner().run(rescheduleJobs, { ids, states, ...changes, hint_until })
    for (const { job_id: id, reason, expires_first } of hasTime ? rows : []) {
      if (reason === 'suspend') context.warn(SUSPENDED, { code: 'ineffective-option', id })
      else if (expires_first === true)
        context.warn(EXPIRES_FIRST, { code: 'expires-before-due', id })
    }
    return rows.map(({ job_id }) => job_id)
  }

  return changeJobs(which, { states: ['pending'], apply }, { options, context })
}

const SUSPENDED =
  'a new time has no effect on a suspended workflow. It continues when its sleep or wait ends.'
const EXPIRES_FIRST =
  'a rescheduled job expires before it is due, so it will not run. Pass an earlier time.'

function toRescheduleParams(
  to: Reschedule,
): Pick<RescheduleParams, 'due_at' | 'delay_ms' | 'priority' | 'queue'> {
  const { at, delay, priority, queue } = checkOptions('reschedule()', to, [
    'at',
    'delay',
    'priority',
    'queue',
  ])
  if (at !== undefined && delay !== undefined) {
    throw new InvalidOptionError('delay', delay, '`at` is also set. Pass only one of them.')
  }
  if ([at, delay, priority, queue].every((value) => value === undefined)) {
    throw new InvalidOptionError('reschedule', to, 'pass at, delay, priority or queue')
  }
  return {
    due_at: at === undefined ? null : instantText(checkInstant('at', at)),
    delay_ms: delay === undefined ? null : checkDuration('delay', delay, { zero: true }),
    priority: priority === undefined ? null : (readOption('priority', priority).priority ?? null),
    // Any of the jobs may have a group.
    queue: queue === undefined ? null : queueOf(checkStoredQueue(queue, 'group')),
  }
}
