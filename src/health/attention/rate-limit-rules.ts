import { ofRule } from '../../core/finding-rules.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import { queueFields, queueOf } from '../../core/stored-queue.ts'
import type { Finding } from '../finding.ts'
import type { TargetOf } from '../targets.ts'
import type { Facts } from './facts.ts'
import { MAX_IDLE_MS } from './hold-statements.ts'
import type { RateLimitedJobRow } from './rate-limit-statements.ts'

/** One finding for each kind in a queue whose jobs `RateLimited` has delayed for hours, unless a hold is reported instead. */
export function rateLimitedTooLong(facts: Facts, targetOf: TargetOf): readonly Finding[] {
  const { now, rateLimited, outages, stopped } = facts
  const reported = new Set([...rateLimited, ...outages, ...stopped].map(({ queue }) => queue))
  const jobs = facts.rateLimitedJobs.filter(
    ({ queue, since }) =>
      !reported.has(queue) &&
      !reported.has(queueOf(queue)) &&
      now - since > (targetOf(queueOf(queue)) ?? 0),
  )
  const byKind = Map.groupBy(jobs, ({ queue, kind }) => JSON.stringify([queueOf(queue), kind]))
  return [...byKind.values()].flatMap(([first, ...more]) =>
    first === undefined ? [] : findingOf(facts, first, more.length),
  )
}

/** It is never an error, because one tenant of a quiet kind looks like a kind that has stopped, and must not page. */
function findingOf({ now, command }: Facts, row: RateLimitedJobRow, others: number): Finding {
  const { job_id: job, kind, since, until, error } = row
  const { queue, group } = queueFields(row.queue)
  const ofGroup = group === undefined ? '' : ` in group ${JSON.stringify(group)}`
  const cause = error === null ? 'been rate-limited' : 'been delayed by an outage'
  const runs = formatCount({ value: row.runs, exact: !row.has_more }, 'run')
  const sentences = [
    `job ${job} of ${kind}${ofGroup} has ${cause} for ${row.has_more ? 'about ' : ''}${formatAge(now - since)}, in ${runs}.`,
    until > now && `It is due again in ${formatAge(until - now)}.`,
    row.has_key && 'Later messages of its key wait for it.',
    others > 0 && `At least ${formatCount(others, 'more job waits', 'more jobs wait')} like it.`,
    row.is_idle && `No job of this kind has completed in the last ${formatAge(MAX_IDLE_MS)}.`,
  ]
  const check =
    error === null
      ? 'Check the quota and the credentials at the service that it calls.'
      : 'Jobs continue automatically when the provider is back. If it is up, check which errors the handler treats as an outage.'
  return {
    ...ofRule(error === null ? 'blocked-too-long' : 'provider-down'),
    level: 'warning',
    subject: queue,
    ...(group !== undefined && { group }),
    kind,
    job,
    message: sentences.filter(Boolean).join(' '),
    ...(error !== null && { error }),
    cure: `${check} To see its runs: ${command('jobs journal', [job])}. If the service accepts calls again, to end the wait of this one job: ${command('jobs reschedule', [job], '--delay 0s')}`,
    since: new Date(since),
  }
}
