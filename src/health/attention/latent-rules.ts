import { ofRule } from '../../core/finding-rules.ts'
import { formatAge, formatCount, formatNames } from '../../core/format/quantities.ts'
import { sum } from '../../core/numbers.ts'
import { queueOf } from '../../core/stored-queue.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import type { Finding } from '../finding.ts'
import type { Facts } from './facts.ts'

/** The rule `no-worker` for jobs that are not due until a worker makes them due. */
export function latentWithoutWorker({ now, latent, claimers, command }: Facts): readonly Finding[] {
  const unclaimed = latent.flatMap(({ since, ...row }) =>
    since === null || claimers.of(queueOf(row.queue), row.kind).workers > 0
      ? []
      : { ...row, since },
  )
  return [...Map.groupBy(unclaimed, ({ queue }) => queueOf(queue))].map(([queue, rows]) => {
    const oldest = rows.reduce((one, other) => (other.since < one.since ? other : one))
    const kinds = formatNames([...new Set(rows.map(({ kind }) => kind))])
    const count = formatCount(sum(rows.map(({ jobs }) => jobs)), 'job')
    return {
      ...ofRule('no-worker'),
      level: 'warning',
      subject: queue,
      kind: oldest.kind,
      job: oldest.job_id,
      message: `at least ${count} could run, and the oldest has waited for ${formatAge(Math.max(0, now - oldest.since))}. No live worker claims ${kinds} from this queue, and these jobs become due only when one starts.`,
      cure: `Start a worker that has a handler for ${kinds}: ${command(`work <module> ${flag('--queue', queue)}`)}. To see a job that waits: ${command('jobs show', [oldest.job_id])}`,
      since: new Date(oldest.since),
    }
  })
}
