import { isAboutSlowRuns } from '../../core/finding-rules.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import type { Finding } from '../finding.ts'
import type { CheckContext, CheckResult } from './check.ts'
import { sinceAge } from './server-check.ts'
import { blockingSessions } from './server-statements.ts'

/** The sessions whose locks Millrace's connections wait for, such as a migration of the application. */
export async function checkBlockers(context: CheckContext): Promise<CheckResult> {
  const { runner, limits, executor } = context
  const rows = await runner.run(blockingSessions, {})
  if (rows.length === 0) return { passed: ['no connection of Millrace waits for a lock'] }
  const findings = rows
    .filter(({ age }) => age >= limits.blockerMs)
    .map(({ pid, application, role, state, age, waiting }): Finding => {
      const blocks = `holds a lock that blocks ${formatCount(waiting, 'connection')} of Millrace`
      const text =
        pid === 0
          ? {
              subject: 'a prepared transaction',
              message: `it ${blocks}.`,
              cure: 'Let its coordinator finish it. To find it: select * from pg_prepared_xacts',
            }
          : {
              subject: `session ${pid}`,
              message: `${application ?? 'a program without a name'} (role ${role ?? 'unknown'}, ${state ?? 'state not visible'}) ${blocks}. Its transaction or lock is at least ${formatAge(age)} old.`,
              cure: `Let it finish. If its transaction may be rolled back, end the session, as a superuser or as its role: select pg_terminate_backend(${pid})`,
            }
      return {
        code: 'old-snapshot',
        level: 'warning',
        ...text,
        ...sinceAge(executor.clock.now(), age),
      }
    })
  return { findings, blockers: findings.flatMap(({ subject }) => subject ?? []) }
}

/** Behind a lock, it does not help to add workers or to cancel jobs. */
export function withBlockerCure(finding: Finding, blocker: string | undefined): Finding {
  if (blocker === undefined || !isAboutSlowRuns(finding)) return finding
  const cure = `Runs may be waiting for the lock that ${blocker} holds, and further runs would wait too. Resolve that first, then run doctor again.`
  return { ...finding, cure }
}
