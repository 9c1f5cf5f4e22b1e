import { instantText } from '../../core/time/instant-text.ts'
import { formatNumber } from '../../core/numbers.ts'
import { lacksMaintenance } from '../../database/drivers/pglite/pglite.ts'
import { flag, millraceCommand } from '../../database/migrate/migration-command.ts'
import { formatAge, formatCount } from '../../core/format/quantities.ts'
import { moveCure } from '../attention/queue-rules.ts'
import type { Finding } from '../finding.ts'
import type { Facts } from '../attention/facts.ts'
import { laterJobs, crowdedQueues, SUPPORTED_GROUPS } from '../attention/facts-statements.ts'
import type { LaterRow } from '../attention/facts-statements.ts'
import type { CheckResult, CheckContext } from './check.ts'
import { withoutShard, createFinding } from './check.ts'
import { deadRows, expiredLeases } from './table-statements.ts'
import { releasedMigrations } from '../../database/migration-files.ts'
import { WORKER_ALIVE_TTL_MS } from '../../jobs/inspect/known-workers.ts'
import { olderWorkers } from '../../worker/presence/heartbeat-statements.ts'
import { lapsedLeases } from '../attention/failure-rules.ts'
import { MAX_COUNTED_LEASES } from '../attention/failure-statements.ts'
import { createCommand } from '../command.ts'

/** The rule `leases-expired`, under the code that `diagnose()` has for it. */
export async function checkLeases({
  runner,
  executor,
  limits,
}: CheckContext): Promise<CheckResult> {
  const now = executor.clock.now()
  const before = instantText(now)
  const [row] = await runner.run(expiredLeases, { before, most: MAX_COUNTED_LEASES })
  if (row === undefined || row.since === null)
    return { passed: ['no running job has an expired lease'] }
  // Another worker may be about to take the jobs over.
  if (now - row.since <= limits.leaseMs) return {}
  const found = lapsedLeases({
    now,
    command: createCommand(executor.namespace),
    expiredLeases: row,
  })
  return { findings: found.map((finding) => ({ ...finding, code: 'expired-leases' })) }
}

/** Workers of an older release run alongside this one, but ignore options that they do not know. */
export async function checkReleases({ runner, executor }: CheckContext): Promise<CheckResult> {
  const rows = await runner.run(olderWorkers, {
    alive_after: instantText(executor.clock.now() - WORKER_ALIVE_TTL_MS),
    schema_version: (await releasedMigrations()).length,
  })
  if (rows.length === 0) return { passed: ['no live worker runs an older release'] }
  const names = rows.slice(0, MAX_NAMES).map(({ worker }) => worker)
  const finding = createFinding('warning', 'older-workers', {
    message: `an older release of Millrace runs in ${formatCount(rows.length, 'live worker')}: ${names.join(', ')}${rows.length > MAX_NAMES ? ', …' : ''}. It ignores newer options: see the upgrade steps in the changelog.`,
    cure: `Finish the deploy before you use those options. To list all workers: ${millraceCommand(executor.namespace, 'workers')}`,
  })
  return { findings: [finding] }
}

const MAX_NAMES = 5

// For each queue and priority.
const MAX_FUTURE_JOBS = 100

/** Queues and kinds of jobs that are due later, which no worker would claim then. */
export async function checkFutureJobs(
  { runner }: CheckContext,
  facts: Facts,
): Promise<CheckResult> {
  const { now, claimers, command } = facts
  const later = await runner.run(laterJobs, { most: MAX_FUTURE_JOBS })
  const nextOf = (jobs: readonly LaterRow[]): string => {
    const times = jobs.flatMap((each) => each.next_due_at ?? [])
    if (times.length < jobs.length) return 'waits for its turn in an outbox'
    return `is due in ${formatAge(Math.min(...times) - now)}`
  }
  const unserved = [...Map.groupBy(later, ({ queue }) => queue)]
    .filter(([queue]) => !claimers.servesQueue(queue))
    .map(([queue, jobs]) =>
      createFinding('warning', 'queue-unserved', {
        subject: queue,
        message: `the next job in this queue ${nextOf(jobs)}, and no live worker serves the queue.`,
        cure: `Start a worker for it: ${command(`work <module> ${flag('--queue', queue)}`)}${moveCure(facts, jobs)}`,
      }),
    )
  const unknown = [...Map.groupBy(later, ({ kind }) => kind)]
    .filter(([kind]) => !claimers.handlesKind(kind))
    .map(([kind, jobs]) =>
      createFinding('warning', 'kind-unknown', {
        subject: kind,
        message: `the next job of this kind ${nextOf(jobs)}, and no live worker has a handler for it.`,
        cure:
          claimers.alive === 0
            ? `No worker is alive. Start one that has a handler for it: ${command('work <module>')}`
            : `Deploy a worker with a handler for it: mill.worker().handle(…). If the kind no longer exists, this counts all its pending jobs, and without --dry-run cancels them: ${command(`jobs cancel --state pending ${flag('--kind', kind)} --dry-run`)}`,
      }),
    )
  const findings = [...unserved, ...unknown]
  return {
    findings,
    passed:
      findings.length === 0
        ? ['a live worker serves each queue and kind that has future jobs']
        : [],
  }
}

/** Each worker searches all groups with pending jobs now and then. */
export async function checkGroups({ runner, executor }: CheckContext): Promise<CheckResult> {
  const rows = await runner.run(crowdedQueues, {})
  return {
    findings: rows.map(({ queue }) =>
      createFinding('warning', 'many-groups', {
        subject: queue,
        message: `more than ${formatNumber(SUPPORTED_GROUPS)} of its groups have pending jobs. Limits stay exact, but the search of each worker reads all groups. That uses CPU of the server, and a job without a notification waits up to 20 seconds longer.`,
        cure: `Use a coarser group, such as the customer. For one job at a time per order or document, use an outbox with a key. To see the groups: ${createCommand(executor.namespace)('queues groups', [queue])}`,
      }),
    ),
  }
}

/** The tables whose rows change all the time. */
const BUSY_TABLES = ['ready', 'leases', 'jobs', 'finished', 'journal', 'outbox_line', 'event_inbox']

const NOT_MAINTAINED = createFinding('warning', 'autovacuum-off', {
  subject: 'PGlite',
  message: 'Millrace cannot vacuum this instance. Dead rows stay in the tables.',
  cure: 'Run vacuum regularly yourself, or use a tested version of PGlite without PGliteWorker.',
})

/** Dead rows that autovacuum should have removed. */
export async function checkDeadRows({
  runner,
  server,
  limits,
  executor,
  layout,
}: CheckContext): Promise<CheckResult> {
  const { schema, prefix } = executor.namespace
  const tables = JSON.stringify(
    BUSY_TABLES.map((name) => layout?.shards[name]?.name ?? prefix + name),
  )
  const rows = withoutShard({ layout }, await runner.run(deadRows, { schema, tables }))
  const isOff = server.autovacuum === 'off' || server.track_counts === 'off'
  const off: Finding[] = isOff
    ? [
        createFinding('error', 'autovacuum-off', {
          subject: 'the server',
          message: 'autovacuum is off. Dead rows stay in the tables, and each claim takes longer.',
          cure: 'alter system set autovacuum = on; alter system set track_counts = on; select pg_reload_conf()',
        }),
      ]
    : rows
        .filter(({ is_vacuumed: isVacuumed }) => !isVacuumed)
        .map(({ name }) =>
          createFinding('error', 'autovacuum-off', {
            subject: name,
            message: 'autovacuum is off for this table. Dead rows stay in it.',
            cure: `alter table ${name} reset (autovacuum_enabled)`,
          }),
        )
  if (lacksMaintenance(executor.engine)) off.push(NOT_MAINTAINED)
  const bloated = rows.filter(({ dead, live }) => dead >= limits.deadRows && dead > live)
  const upkeep = executor.engine.isSingleConnection
    ? 'PGlite has no autovacuum: clients that write vacuum the job tables'
    : 'autovacuum keeps up with the busy tables'
  return {
    findings: [
      ...off,
      ...bloated.map(({ name, dead, live }): Finding =>
        createFinding('warning', 'dead-rows', {
          subject: name,
          message: `it has ${formatNumber(dead)} dead rows and ${formatNumber(live)} live ones. An old snapshot keeps them, or autovacuum does not keep up.`,
          cure: `End what holds an old snapshot, then: vacuum ${name}`,
        }),
      ),
    ],
    passed: off.length + bloated.length === 0 ? [upkeep] : [],
  }
}
