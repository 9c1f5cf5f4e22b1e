import { isAboutSlowRuns } from '../../core/finding-rules.ts'
import { formatAge } from '../../core/format/quantities.ts'
import { quoted } from '../../database/namespace.ts'
import type { Finding } from '../finding.ts'
import type { CheckContext, CheckResult } from './check.ts'
import { sinceAge } from './server-check.ts'
import { standbyWaits } from './server-statements.ts'

interface Commit {
  readonly id: string
  /** How long ago its statement started, in milliseconds. Null if the role may not see its session. */
  readonly age: number | null
}

const SAMPLE_INTERVAL_MS = 250

/** Whether commits wait for a synchronous standby. `doctor` writes nothing, so it watches the commits of others. */
export async function checkStandby(context: CheckContext): Promise<CheckResult> {
  const { server, limits, executor } = context
  const { required, names } = parseStandbyNames(server.synchronous_standby_names)
  if (names.length === 0 || server.is_standby) return {}
  const { connected, commits } = await sample(context, 0)
  const available = connected.filter((each) => names.some((name) => matches(name, each))).length
  const isLost = available < required
  const missing = names.filter((name) => !connected.some((each) => matches(name, each)))
  const waitedMs = await measureMaxWait(context, commits, isLost)
  const isStalled = waitedMs !== null && waitedMs >= limits.commitMs
  if (!isStalled && !isLost) return { passed: ['enough synchronous standbys are connected'] }
  if (!isStalled && ['off', 'local'].includes(server.synchronous_commit)) return {}

  const isCertain = commits.some(({ age }) => age !== null)
  const cause = isLost
    ? `too few synchronous standbys are connected: ${available} of ${required}`
    : `this synchronous standby is connected, but ${isCertain ? 'does not' : 'does not seem to'} confirm commits`
  const effect = isStalled
    ? `A commit has waited for ${formatAge(waitedMs)}, and no job can be enqueued or run.`
    : 'Every commit that writes will wait until it is back.'
  const finding: Finding = {
    // The codes are a closed set. As on a read-only server, no write succeeds.
    code: 'read-only',
    level: isStalled ? 'error' : 'warning',
    subject: `standby ${(isLost && missing.length > 0 ? missing : names).join(', ')}`,
    message: `${cause}. ${effect}`,
    cure: CURE,
    ...sinceAge(executor.clock.now(), isStalled ? waitedMs : null),
  }
  const hidden = `commits of other roles that wait for a standby: role ${server.role} may not see them all. As a superuser, run: grant pg_read_all_stats to ${quoted(server.role)}`
  return { findings: [finding], skipped: server.sees_sessions ? [] : [hidden], lacksStandby: true }
}

const CURE =
  'Restore the standby or its network. Leave the waiting sessions alone: their transactions are already committed on this server. ' +
  'If the standby is gone for good, and a failover may lose the latest commits, stop waiting for it. ' +
  "Do that in your cluster manager if you have one, otherwise run: alter system set synchronous_standby_names = ''; select pg_reload_conf()"

/** How long the slowest of these commits has waited, watching for at most `commitMs`. Null once they have all returned. */
async function measureMaxWait(
  context: CheckContext,
  commits: readonly Commit[],
  isLost: boolean,
): Promise<number | null> {
  const ids = new Set(commits.map(({ id }) => id))
  let waiting = commits
  for (let watchedMs = 0; waiting.length > 0; watchedMs += SAMPLE_INTERVAL_MS) {
    // The age includes the work of the statement, so it proves a long wait only if no standby can end it.
    const waitedMs = Math.max(watchedMs, ...waiting.map(({ age }) => (isLost ? (age ?? 0) : 0)))
    if (waitedMs >= context.limits.commitMs) return waitedMs
    waiting = (await sample(context, SAMPLE_INTERVAL_MS)).commits.filter(({ id }) => ids.has(id))
  }
  return null
}

async function sample(
  { runner }: CheckContext,
  delayMs: number,
): Promise<{ readonly connected: readonly string[]; readonly commits: readonly Commit[] }> {
  const [row] = await runner.run(standbyWaits, { delay_ms: delayMs })
  return {
    connected: JSON.parse(row?.connected ?? '[]'),
    commits: JSON.parse(row?.commits ?? '[]'),
  }
}

function matches(pattern: string, name: string): boolean {
  return pattern === '*' || pattern.toLowerCase() === name.toLowerCase()
}

/** Reads `a, b`, `2 (a, b)`, `FIRST 2 (a, b)` and `ANY 2 (a, "b c")`. The server has validated the setting. */
export function parseStandbyNames(setting: string): {
  readonly required: number
  readonly names: readonly string[]
} {
  const [, count = '1', list = setting] =
    /^\s*(?:(?:any|first)\s+)?(\d+)\s*\((.*)\)\s*$/is.exec(setting) ?? []
  const names = [...list.matchAll(/"((?:[^"]|"")*)"|[^\s,]+/g)].map(
    ([name, inQuotes]) => inQuotes?.replaceAll('""', '"') ?? name,
  )
  return { required: Number(count), names }
}

// Heartbeats, renewals and schedules need commits too.
const CODES_OF_LOST_WORKERS: ReadonlySet<string> = new Set<Finding['code']>([
  'no-worker',
  'runs-lost',
  'expired-leases',
  'schedule-late',
])

/** While no commit returns, it does not help to add workers or to cancel jobs. */
export function withStandbyCure(finding: Finding): Finding {
  if (!isAboutSlowRuns(finding) && !CODES_OF_LOST_WORKERS.has(finding.code)) return finding
  const cure = 'Commits wait for a synchronous standby. Resolve that first, then run doctor again.'
  return { ...finding, cure }
}
