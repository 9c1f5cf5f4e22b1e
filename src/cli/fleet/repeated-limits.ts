import type { ResolvedMember } from '../../fleet/members.ts'
import type { Finding } from '../../index.ts'

export interface MemberLimit {
  readonly member: ResolvedMember
  readonly queue: string
  readonly has_declared_rate: boolean
}

const WARNING = { code: 'schema-differs', level: 'warning', since: null } as const

/** Warns about limits that look like one total, but that each member counts separately. */
export function* repeatedLimits(
  limits: readonly MemberLimit[],
): Iterable<{ member: ResolvedMember; finding: Finding }> {
  for (const [subject, ofQueue] of Map.groupBy(limits, ({ queue }) => queue)) {
    for (const [, [first, ...others]] of Map.groupBy(ofQueue, partitionSetOf)) {
      if (first === undefined || others.length === 0) continue
      const message = `this queue has a limit in ${others.length + 1} partitions. Each counts only its own jobs, so together they allow the sum of their limits.`
      const cure =
        'For one total, enqueue its jobs and set its limit in one member only. For a limit per tenant, use limits.perGroup.'
      yield { member: first.member, finding: { ...WARNING, subject, message, cure } }
    }
    const rates = ofQueue.filter((each) => each.has_declared_rate)
    if (rates[0] === undefined || new Set(rates.map(partitionSetOf)).size === 1) continue
    const message = `the declared rate of this queue applies to each of ${rates.length} members, so together they allow the sum of their rates.`
    const cure =
      'For one total, enqueue its jobs in one member only, or give each member a share with queues.limit(), which also ends this warning.'
    yield { member: rates[0].member, finding: { ...WARNING, subject, message, cure } }
  }
}

/** A member that is not a partition is a set of its own. */
function partitionSetOf({ member }: MemberLimit): string {
  return member.partitions?.[0] ?? member.name
}
