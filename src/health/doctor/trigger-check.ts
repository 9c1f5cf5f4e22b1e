import { formatCount } from '../../core/format/quantities.ts'
import { releasedMigrations } from '../../database/migration-files.ts'
import { quoted } from '../../database/namespace.ts'
import type { Finding } from '../finding.ts'
import type { CheckContext, CheckResult } from './check.ts'
import { skippedHooks, skippedTriggers, strandedMessages } from './trigger-statements.ts'

const ERROR = { code: 'schema-differs', level: 'error', since: null } as const
const CREATED_TRIGGER = /^create (?:or replace |constraint )?trigger \{\{(\w+)\}\}/gm

/** Whether the triggers fire. Bulk loads and restores turn them off. */
export async function checkTriggers({
  runner,
  executor,
  server,
  layout,
}: CheckContext): Promise<CheckResult> {
  const { schema, prefix } = executor.namespace
  const citus = layout && (await import('../../database/citus/distributed/inspect-nodes.ts'))
  const scripts = [...(await releasedMigrations()), { sql: citus?.preparationSql() ?? '' }]
  const names = scripts.flatMap(({ sql }) =>
    Array.from(sql.matchAll(CREATED_TRIGGER), ([, name]) => prefix + name),
  )
  const rows = await runner.run(skippedTriggers, { schema, names: JSON.stringify(names) })
  const disabled = rows.filter(({ is_disabled }) => is_disabled)
  const findings = [...Map.groupBy(disabled, (row) => row.table_name)].map(
    ([table, own]): Finding => {
      const triggers = own.map(({ name }) => name)
      const actions = triggers.map((name) => `enable trigger ${quoted(name)}`)
      const alter = `alter table ${quoted(schema)}.${quoted(table)}`
      return {
        ...ERROR,
        subject: table,
        message: `it has disabled triggers that Millrace needs: ${triggers.join(', ')}.`,
        cure: citus?.enableTriggersSql(alter, triggers, prefix) ?? `${alter} ${actions.join(', ')}`,
      }
    },
  )
  if (disabled.length < rows.length) {
    findings.push({
      ...ERROR,
      subject: server.role,
      message:
        'its sessions have session_replication_role = replica, which skips triggers. No hook is enqueued, and outbox messages with a key are rejected.',
      cure: `Remove the setting from the URL, role or database, and restart the application. To override it: alter role ${quoted(server.role)} set session_replication_role = origin`,
    })
  }
  return { findings, passed: rows.length === 0 ? ['all triggers are enabled'] : [] }
}

export async function checkMessages({ runner, executor }: CheckContext): Promise<CheckResult> {
  const repair = executor.namespace.apply('select millrace.repair_outbox')
  const rows = await runner.run(strandedMessages, {})
  return {
    findings: rows.map(({ kind, literal, jobs, job }) => ({
      ...ERROR,
      subject: kind,
      job,
      message: `this outbox has ${formatCount(jobs, 'message')} without a position, after a skipped trigger or an incomplete restore. Such messages are not delivered, and later ones overtake them.`,
      cure: `${repair}(${literal})`,
    })),
  }
}

export async function checkHooks({ runner, executor }: CheckContext): Promise<CheckResult> {
  const repair = executor.namespace.apply('select millrace.repair_hooks')
  const rows = await runner.run(skippedHooks, {})
  return {
    findings: rows.map(({ kind, literal, jobs, job, since }) => ({
      ...ERROR,
      subject: kind,
      job,
      message: `${formatCount(jobs, 'job')} ended while triggers were skipped, so whenDead or whenCancelled was not enqueued.`,
      cure: `${repair}(${literal}, '${new Date(since).toISOString()}')`,
      since: new Date(since),
    })),
  }
}
