import { checkStoredQueue } from '../../../core/names.ts'
import { asRefusal } from '../../../core/refusal.ts'
import { groupOf, hasGroup, queueOf } from '../../../core/stored-queue.ts'
import { InvalidOptionError, describeValue } from '../../../errors.ts'
import { chosenSettings } from '../../../jobs/define/chosen-options.ts'
import { declaredLimitsOf } from '../../../jobs/define/declared-limits.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import { hasGroupLimits } from '../../../jobs/define/limits.ts'
import { NO_GROUP } from '../../../jobs/define/stamped-options.ts'
import type { NewJob } from '../../../jobs/enqueue/new-job.ts'
import type { QueueRow } from '../../../queues/statements.ts'
import type { RunInternals } from './internals.ts'

// `limits.perGroup` does not apply to a job without a group, so a tenant's job could escape it by starting others (ADR 35).

/** The options of a child or follow-up, in which `group: null` means none. */
export function withNullGroup(options: object): object {
  return Reflect.get(Object(options), 'group') === null ? { ...options, group: NO_GROUP } : options
}

/** A child does a part of its parent's work, so it counts for the same group. */
export function withInheritedGroup(run: RunInternals, kind: JobKind, job: NewJob): NewJob {
  if (escapedLimits(run, kind, job) === null) return job
  const queue = checkStoredQueue(job.stamp.queue, groupOf(run.row.queue))
  return { ...job, stamp: { ...job.stamp, queue } }
}

/** A follow-up may be more of the tenant's work, or must run although the group is paused or cancelled. Only its author knows. */
export function checkFollowUpGroup(run: RunInternals, kind: JobKind, job: NewJob): void {
  const limits = escapedLimits(run, kind, job)
  if (limits === null) return
  const queue = describeValue(job.stamp.queue)
  if (limits === 'declared') {
    const rule = `queue ${queue} has limits.perGroup, which would not apply to this follow-up of kind ${describeValue(kind.name)}. Pass { group: run.group } to keep it in the job's group, or { group: null } for none.`
    throw asRefusal('missing-group', new InvalidOptionError('group', undefined, rule))
  }
  // The code was right before an operator set the limit. A refusal would stop the queue until someone continues its jobs.
  run.services.warn(
    `a job of kind "${run.row.kind}" has a group, but its follow-up of kind "${kind.name}" has none, so the perGroup limits that were set for queue ${queue} do not apply to it.`,
    { code: 'missing-group', kind: run.row.kind, id: run.id },
  )
}

/** Null unless the run has a group, and neither the call nor the kind says which one the new job has. */
function escapedLimits(
  { row, handled, services }: RunInternals,
  kind: JobKind,
  { stamp }: NewJob,
): QueueRow['group_limits'] {
  if (!hasGroup(row.queue) || hasGroup(stamp.queue)) return null
  const isComputed = definitionOf(kind).derived.some(({ option }) => option === 'group')
  if (isComputed || chosenSettings(stamp.policyText).includes('group')) return null
  const queue = queueOf(stamp.queue)
  // The worker's own declarations apply before it has read them back.
  const declared =
    services.declaredLimits?.get(queue) ?? declaredLimitsOf([handled.kind, kind]).get(queue)
  return hasGroupLimits(declared) ? 'declared' : (services.groupLimitsOf?.(queue) ?? null)
}
