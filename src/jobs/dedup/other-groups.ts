import { withOptions } from '../../core/job-options.ts'
import { asRefusal } from '../../core/refusal.ts'
import { groupOf, hasGroup } from '../../core/stored-queue.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import type { Stamp } from '../define/options.ts'
import type { DedupSettings } from '../enqueue/new-job.ts'

// Two tenants' orders may have the same number, or two tenants may share one download. Only the kind knows which, so a
// key that another group holds is refused unless it sets `dedup.acrossGroups`. The SQL function `write_job` has the same rule.

interface GroupedJob {
  readonly stamp: Stamp
  readonly keyed: DedupSettings
}

/** Whether only jobs of its own group, or of none, may count as its duplicates. */
export function isWithinGroup({ stamp, keyed }: GroupedJob): boolean {
  return keyed.mode.acrossGroups === false && hasGroup(stamp.queue)
}

/** The options of the job, with that rule. */
export function withGroupRule(job: GroupedJob): string | null {
  const { policyText } = job.stamp
  return isWithinGroup(job) ? withOptions(policyText, { isWithinGroup: true }) : policyText
}

/** `groups`: those of the jobs that have the key. The error does not name them, because the caller may be a tenant. */
export function otherGroupOutcome(
  job: GroupedJob,
  groups: readonly (string | null | undefined)[],
): { readonly error: Error } | null {
  if (!isWithinGroup(job)) return null
  const own = groupOf(job.stamp.queue)
  if (groups.every((group) => (group ?? own) === own)) return null
  const rule = `a job of kind ${describeValue(job.keyed.definition.name)} in another group has this key. Add the group to the key. If groups share a key, or a job can change its group, set dedup.acrossGroups in defineJob().`
  const error = new InvalidOptionError('dedup key', job.keyed.key, rule)
  return { error: asRefusal('key-of-other-group', error) }
}
