import { formatNumber } from '../../core/numbers.ts'
import type { Query } from '../../database/database.ts'
import { quoted } from '../../database/namespace.ts'
import { formatAge } from '../../core/format/quantities.ts'
import type { Finding } from '../finding.ts'
import { createFinding } from './check.ts'
import type { CheckResult, CheckContext } from './check.ts'
import { waitingCommits } from './server-statements.ts'

// The versions that docs/reference/support.md lists.
const MIN_VERSION_NUMBER = 150_000
const MAX_MAJOR_VERSION = 19

/** `number` is the setting `server_version_num`. */
export function versionFindings(version: string, number: number): readonly Finding[] {
  const isOld = number < MIN_VERSION_NUMBER
  if (!isOld && Math.floor(number / 10_000) <= MAX_MAJOR_VERSION) return []
  return [
    createFinding(isOld ? 'error' : 'warning', 'server-version', {
      message: `Millrace is tested with PostgreSQL 15 to ${MAX_MAJOR_VERSION}, and this server is ${version}.`,
      cure: isOld
        ? 'Move the database to a newer server, with pg_upgrade or with pg_dump and pg_restore'
        : 'Install a newer release of Millrace, if there is one',
    }),
  ]
}

/** The version, and the settings that decide whether work is lost or slow. */
export function checkServer({ server, executor }: CheckContext): CheckResult {
  const findings = [...versionFindings(server.version, server.version_number)]
  if (server.is_standby || server.is_read_only) {
    findings.push(
      createFinding('error', 'read-only', {
        subject: server.database,
        message: server.is_standby
          ? 'this server is a standby, so no job can be enqueued or run.'
          : 'transactions are read-only for this role, so no job can be enqueued or run.',
        cure: server.is_standby
          ? 'Connect to the primary server, or list all hosts: postgres://a,b/app?target_session_attrs=read-write'
          : `See who set default_transaction_read_only, and why (a full disk?). Then: alter database ${quoted(server.database)} reset default_transaction_read_only`,
      }),
    )
  }
  // An embedded database runs without fsync only by the caller's choice, and `alter system` cannot change that.
  const isEmbedded = executor.engine.isSingleConnection
  const unsafeSettings = [
    ...(server.fsync === 'off' && !isEmbedded ? ['fsync'] : []),
    ...(server.synchronous_commit === 'off' ? ['synchronous_commit'] : []),
  ]
  for (const setting of unsafeSettings) {
    findings.push(
      createFinding('warning', 'not-durable', {
        subject: setting,
        message:
          setting === 'fsync'
            ? 'it is off. A crash of the machine can destroy the whole database.'
            : 'it is off. A crash of the server loses the jobs of the last half second, and runs others twice.',
        cure:
          setting === 'fsync'
            ? 'alter system set fsync = on; select pg_reload_conf()'
            : `alter role ${quoted(server.role)} set synchronous_commit = on`,
      }),
    )
  }
  const pages = server.huge_pages === null ? '' : `, huge pages ${server.huge_pages}`
  return {
    findings,
    passed: [
      ...(findings.some(({ code }) => code === 'server-version')
        ? []
        : [`PostgreSQL ${server.version}`]),
      ...(unsafeSettings.length === 0 && !isEmbedded
        ? ['commits are on disk before they are confirmed']
        : []),
      `performance settings: max_wal_size ${server.max_wal_size}, shared_buffers ${server.shared_buffers}${pages}`,
    ],
  }
}

// PostgreSQL 17 moved these numbers to a view of their own.
const CHECKPOINTS = {
  old: 'select checkpoints_timed::float8 as timed, checkpoints_req::float8 as early from pg_catalog.pg_stat_bgwriter',
  new: 'select num_timed::float8 as timed, num_requested::float8 as early from pg_catalog.pg_stat_checkpointer',
}

export function largerWalSize(currentMb: number): string {
  return `${Math.max(4, Math.ceil((2 * currentMb) / 1_024))}GB`
}

/** An early checkpoint was forced by the size of the WAL. After each, writes take longer. */
export async function checkCheckpoints(context: CheckContext): Promise<CheckResult> {
  const { session, server, limits } = context
  const text = server.version_number >= 170_000 ? CHECKPOINTS.new : CHECKPOINTS.old
  const query: Query = { name: 'checkpoints', text, values: [], isUnprepared: true }
  const [row] = await session.query(query)
  const [timed, early] = [Number(row?.['timed'] ?? 0), Number(row?.['early'] ?? 0)]
  if (early < limits.earlyCheckpoints || early <= timed) {
    return { passed: ['checkpoints are triggered by time, not by WAL size'] }
  }
  const finding = createFinding('warning', 'early-checkpoints', {
    subject: 'max_wal_size',
    message: `${formatNumber(early)} of ${formatNumber(early + timed)} checkpoints came early, mostly because the WAL had reached ${server.max_wal_size}. After each one, the first change of a page writes the whole page. A larger WAL needs that much disk space.`,
    cure: `alter system set max_wal_size = '${largerWalSize(server.max_wal_mb)}'; alter system set checkpoint_timeout = '15min'; select pg_reload_conf()`,
  })
  return { findings: [finding] }
}

/** The notification queue fills while a session listens and stays in a transaction. */
export function checkNotificationQueue({ server, limits }: CheckContext): CheckResult {
  const share = Math.round(server.notifications * 100)
  if (server.notifications < limits.notifications) {
    return { passed: [`the notification queue is ${share} % full`] }
  }
  const finding = createFinding('warning', 'notifications-pile-up', {
    message: `the server's notification queue is ${share} % full, because a listening session has been in a transaction for a long time. Workers poll meanwhile; when it is full, mill.notify fails.`,
    cure: "End that session, if its transaction may be rolled back. It is probably the first row of: select pid, application_name, xact_start from pg_stat_activity where state like 'idle in transaction%' order by xact_start; then: select pg_terminate_backend(<pid>)",
  })
  return { findings: [finding] }
}

const COMMIT_SAMPLES = 5
// With deferral, one transaction and the relay still notify, and so do workers.
const MIN_WAITING_COMMITS = 3

export async function checkWaitingCommits({ runner, server }: CheckContext): Promise<CheckResult> {
  // On Citus, workers always defer notifications, so the suggested option would change nothing.
  if (server.has_citus) return {}
  let total = 0
  for (let sample = 0; sample < COMMIT_SAMPLES; sample += 1)
    total += (await runner.run(waitingCommits, {}))[0]?.waiting ?? 0
  const waiting = Math.round(total / COMMIT_SAMPLES)
  if (waiting < MIN_WAITING_COMMITS) return {}
  return {
    suggestions: [
      {
        code: 'defer-notify',
        message: `about ${waiting} commits are waiting, because PostgreSQL serializes transactions that notify. Workers can send Millrace's notifications after the commits, which delays jobs by about 20 ms. That needs every worker upgraded, and does not cover mill.notify or the SQL function enqueue (use add_job).`,
        cure: "Open the workers' clients with deferNotify: true, or pass --defer-notify to millrace work",
      },
    ],
  }
}

export function sinceAge(now: number, age: number | null): Pick<Finding, 'since'> {
  return { since: age === null ? null : new Date(now - age) }
}

export function forText(age: number | null): string {
  return age === null ? '' : ` for ${formatAge(age)}`
}
