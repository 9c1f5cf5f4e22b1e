import { formatNumber } from '../../core/numbers.ts'
import { quoted } from '../../database/namespace.ts'
import type { Finding } from '../finding.ts'
import { createFinding } from './check.ts'
import type { CheckResult, CheckContext } from './check.ts'
import { forText, sinceAge } from './server-check.ts'
import { idleSlots, oldSnapshots } from './server-statements.ts'
import type { SnapshotRow } from './server-statements.ts'

/** Who keeps the server from removing dead rows: sessions, replication slots, prepared transactions. */
export async function checkSnapshots(
  context: CheckContext,
  reported: readonly string[] = [],
): Promise<CheckResult> {
  const { runner, server, limits, executor } = context
  const now = executor.clock.now()
  const rows = await runner.run(oldSnapshots, {})
  const old = rows.filter(
    ({ what, state, age, transactions }) =>
      (age ?? 0) >= limits.snapshotMs ||
      transactions >= limits.snapshotTransactions ||
      (what === 'slot' && state === 'not in use'),
  )
  const hidden = server.sees_sessions
    ? []
    : [
        `sessions of other roles that hold an old snapshot: role ${server.role} may not see them. As a superuser, run: grant pg_read_all_stats to ${quoted(server.role)}`,
      ]
  return {
    skipped: hidden,
    passed:
      old.length === 0 ? ['no session, slot or prepared transaction holds an old snapshot'] : [],
    findings: old
      .filter((row) => !reported.includes(subjectOf(row)))
      .map((row): Finding => {
        const { what, name } = row
        return {
          code: 'old-snapshot',
          level: 'warning',
          subject: subjectOf(row),
          message: `${holderText(row)} holds a snapshot${forText(row.age)}. ${formatNumber(row.transactions)} transactions have started since, and the server cannot remove the rows that they deleted.${what === 'session' ? ' Ending the session rolls back its transaction, or aborts its backup.' : ''}`,
          cure: CURES[what](name),
          ...sinceAge(now, row.age),
        }
      }),
  }
}

const HOLDER_LABELS = {
  session: 'session',
  slot: 'replication slot',
  prepared: 'prepared transaction',
}

const subjectOf = ({ what, name }: SnapshotRow): string => `${HOLDER_LABELS[what]} ${name}`

const sqlLiteral = (text: string): string => `'${text.replaceAll("'", "''")}'`

const CURES: Readonly<Record<SnapshotRow['what'], (name: string) => string>> = {
  session: (name) => `select pg_terminate_backend(${name})`,
  slot: (name) =>
    `If its standby or subscriber is permanently gone: select pg_drop_replication_slot(${sqlLiteral(name)})`,
  prepared: (name) => `If its coordinator has forgotten it: rollback prepared ${sqlLiteral(name)}`,
}

function holderText({ what, application, role, state }: SnapshotRow): string {
  if (what !== 'session') return `it (${state})`
  const program = application === '' ? 'a program without a name' : application
  return `${program} (role ${role}, ${state})`
}

/** Slots that are not in use retain WAL until the disk is full. */
export async function checkSlots({ runner, server, limits }: CheckContext): Promise<CheckResult> {
  if (server.is_standby) return {}
  const slots = (await runner.run(idleSlots, {})).filter(({ kept }) => kept >= limits.slotBytes)
  return {
    findings: slots.map(({ name, kept }) =>
      createFinding('warning', 'slot-keeps-log', {
        subject: `replication slot ${name}`,
        message: `nothing reads it, and the server retains ${formatNumber(Math.round(kept / 1_024 ** 2))} MB of WAL for it. The disk will eventually fill up.`,
        cure: CURES.slot(name),
      }),
    ),
    passed: slots.length === 0 ? ['no unused replication slot retains much WAL'] : [],
  }
}
