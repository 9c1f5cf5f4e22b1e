import { formatCount, formatNames } from '../../core/format/quantities.ts'
import { sum } from '../../core/numbers.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { WORKER_ROW_TTL_MS } from '../../worker/maintenance/heartbeat.ts'
import { completedKinds } from '../attention/facts-statements.ts'
import type { Facts } from '../attention/facts.ts'
import type { Finding } from '../finding.ts'
import { createFinding } from './check.ts'
import type { CheckContext, CheckResult } from './check.ts'
import { scheduledKinds } from './table-statements.ts'

const MAX_SCHEDULES = 100_000

/** Active schedules whose jobs have had no worker for a day. A shorter absence is normal if workers scale to zero. */
export async function checkSchedules(
  { runner }: CheckContext,
  { now, claimers, command }: Facts,
  reported: readonly Finding[],
): Promise<CheckResult> {
  const since = now - WORKER_ROW_TTL_MS
  const rows = await runner.run(scheduledKinds, { max_rows: MAX_SCHEDULES })
  const unserved = rows.filter(({ queue, kind }) => {
    const { workers, lastSeenAt } = claimers.of(queue, kind)
    return workers === 0 && (lastSeenAt ?? since) <= since
  })
  // Programs that call `mill.claim` send no heartbeats.
  const completed =
    unserved.length === 0 ? [] : await runner.run(completedKinds, { since: instantText(since) })
  const unreported = unserved.filter(
    ({ queue, kind }) =>
      !completed.some((each) => each.queue === queue && each.kind === kind) &&
      !reported.some((each) => (each.code === 'kind-unknown' ? each.subject : each.kind) === kind),
  )
  const findings = [...Map.groupBy(unreported, ({ kind }) => kind)].map(([kind, own]) => {
    const count = sum(own.map(({ schedules }) => schedules))
    const schedule = own[0]?.schedule ?? ''
    return createFinding('warning', 'kind-unknown', {
      subject: kind,
      message: `it has ${formatCount(count, 'active schedule')} (${schedule}${count === 1 ? '' : ', …'}), and no worker that claims it from ${formatNames(own.map(({ queue }) => queue))} was seen within a day.`,
      cure: `Start such a worker. If the kind has a new queue, call mill.jobs.applyOptions(kind, {}, { schedules: true }). If it has a new name, call mill.schedule again for each schedule. To list them: ${command('schedules list')}. If the kind no longer exists, pause each: ${command('schedules pause', [schedule])}`,
    })
  })
  if (rows[0]?.has_more === true) {
    const skipped = [
      `workers for all but the ${formatCount(MAX_SCHEDULES, 'schedule')} that fire next`,
    ]
    return { findings, skipped }
  }
  const isServed = rows.length > 0 && unserved.length === 0
  return { findings, passed: isServed ? ['each active schedule had a worker within a day'] : [] }
}
