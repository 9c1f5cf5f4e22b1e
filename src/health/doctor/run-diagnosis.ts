import { hasRule } from '../../core/finding-rules.ts'
import { checkPrepared, checkTwoPhase } from '../../database/citus/cluster-check.ts'
import { checkLogins, checkTcpSettings } from '../../database/citus/node-connections.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'
import { attention, markEffects } from '../attention/attention.ts'
import { readFacts } from '../attention/facts.ts'
import type { Facts } from '../attention/facts.ts'
import type { Diagnosis, Finding } from '../finding.ts'
import { checkDefaultPrivileges, checkOwners, checkViews } from './access-check.ts'
import { checkBlockers, withBlockerCure } from './blocker-check.ts'
import { clusterResult, clusterSession, DOCTOR_SESSION, createFinding } from './check.ts'
import type { Limits, CheckResult, CheckContext, CheckTarget } from './check.ts'
import { checkClockJumps, checkClockOffset } from './clock-check.ts'
import { checkConnections } from './connection-check.ts'
import { checkCopy } from './copy-check.ts'
import { checkDumpLocks, readLimitedQueues } from './fleet-check.ts'
import type { LimitedQueueRow } from './fleet-check.ts'
import { locateHolder } from './holder-check.ts'
import type { HolderTarget } from './holder-check.ts'
import { checkListIndexes } from './index-check.ts'
import { checkPooler } from './pooler-check.ts'
import { checkSchedules } from './schedule-check.ts'
import {
  checkCheckpoints,
  checkNotificationQueue,
  checkServer,
  checkWaitingCommits,
} from './server-check.ts'
import { serverFacts } from './server-statements.ts'
import { checkSlots, checkSnapshots } from './snapshot-check.ts'
import { checkStandby, withStandbyCure } from './standby-check.ts'
import { checkTables } from './table-check.ts'
import { checkHooks, checkMessages, checkTriggers } from './trigger-check.ts'
import {
  checkDeadRows,
  checkFutureJobs,
  checkLeases,
  checkReleases,
  checkGroups,
} from './work-check.ts'
import type { TargetOf } from '../targets.ts'
import { connectionProblemOf } from '../../database/drivers/errors/connection-error.ts'
import { isBudgetError } from '../../database/drivers/errors/budget-error.ts'
import { isPasswordRejected } from '../../database/drivers/errors/login-advice.ts'
import { DISK_FULL } from '../../database/drivers/errors/sqlstates.ts'

export interface RunDiagnosisOptions {
  readonly targetOf: TargetOf
  readonly machineNow: () => number
  readonly limits: Limits
  /** With it, an unreachable database is an error, not a finding. */
  readonly shared?: SharedChecks | undefined
}

type Scope = 'database' | 'server' | 'cluster'

/** Lets one member of a fleet run the checks whose results apply to its neighbours too. */
export interface SharedChecks {
  /** Whether this member runs those checks. Called once it has connected. */
  claim(scope: Scope, node?: string): boolean
  /** Receives the queues that have a queue-wide limit. */
  readonly onLimitedQueues?: (queues: readonly LimitedQueueRow[]) => void
  report(diagnosis: Diagnosis): void
}

/**
 * Runs all checks, one after the other, on a dedicated connection. Each statement is read-only, times
 * out after five seconds, and waits at most a second for a lock. A check that fails is reported as
 * skipped, so that the others still run for a role with few privileges.
 */
export async function runDiagnosis(
  given: Executor,
  options: RunDiagnosisOptions,
): Promise<Diagnosis> {
  const executor = given.distribution?.coordinator ?? given
  const results: Result[] = []
  const { shared, limits } = options
  const sharedResults = shared === undefined ? results : []
  const contexts = new Map<CheckTarget, CheckContext>()
  let holder: HolderTarget | undefined

  async function connect(target: CheckTarget): Promise<CheckContext> {
    const known = contexts.get(target)
    if (known?.session.isLost === false) return known
    const session = await target.executor.engine.connect(DOCTOR_SESSION)
    const runner = await target.runnerOn(session)
    const [server] = await runner.run(serverFacts, {})
    if (server === undefined) throw new TypeError('the server did not describe itself')
    const context = { executor: target.executor, session, runner, server, limits }
    contexts.set(target, context)
    return context
  }

  /** If a statement takes too long, its connection is discarded, and the next check opens a new one. */
  function checkerOn(target: CheckTarget): Checker {
    const claims: Partial<Record<Scope, boolean>> = {}
    return async (what, run, scope) => {
      const context = await connect(target)
      if (scope !== undefined && !(claims[scope] ??= shared?.claim(scope, target.node) ?? true))
        return undefined
      const add = (result: Result): unknown =>
        scope === undefined
          ? results.push(result)
          : sharedResults.push(withNode(result, target.node))
      try {
        const result = await run({ ...context, layout: holder?.layout })
        add(result)
        return result
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error
        add({ skipped: [`${what}: ${error.message}`] })
        return undefined
      }
    }
  }

  /** Skips the remaining checks once the holder is unreachable. */
  function checkerOnHolder(target: HolderTarget): Checker {
    const check = checkerOn(target)
    let isDown = false
    return async (...args) => {
      try {
        return isDown ? undefined : await check(...args)
      } catch (error) {
        if (!(error instanceof DatabaseError)) throw error
        isDown = true
        results.push(target.unreachable(error))
        return undefined
      }
    }
  }

  try {
    const check = checkerOn({
      executor,
      async runnerOn(session) {
        await executor.lane('enqueue').ready()
        return executor.borrow(session)
      },
    })
    holder = (await check('the distribution', locateHolder))?.holder
    await runChecks(check, holder === undefined ? check : checkerOnHolder(holder), options)
    if (holder !== undefined) await check('the nodes', holder.checkNodes, 'cluster')
  } catch (error) {
    if (!(error instanceof DatabaseError) || shared !== undefined) throw error
    results.push({ findings: [unreachable(error)] })
  } finally {
    for (const { session } of contexts.values()) await session.close()
    await holder?.executor.engine.close()
  }
  if (sharedResults.length > 0) shared?.report(diagnosisOf(executor, sharedResults))
  return diagnosisOf(executor, results)
}

/** Only the check of the jobs has facts. */
type Result = CheckResult & { readonly facts?: Facts }

type Check<T> = (context: CheckContext) => T | Promise<T>

type Checker = <T extends CheckResult>(
  what: string,
  run: Check<T>,
  scope?: Scope,
) => Promise<T | undefined>

/** `onRows` runs where the rows are. It differs from `check` only for a distributed namespace. */
async function runChecks(
  check: Checker,
  onRows: Checker,
  options: RunDiagnosisOptions,
): Promise<void> {
  const servers = new Set([check, onRows])
  let lacksStandby = false
  for (const on of servers) {
    await on('the server', checkServer, 'database')
    const standby = await on('synchronous standbys', checkStandby, 'database')
    lacksStandby ||= standby?.lacksStandby === true
  }
  const unlessWaiting = (on: Checker): Checker => (lacksStandby ? skipping(on) : on)
  const areReadable = (await check('the tables', checkTables))?.areReadable === true
  await check('the owners', checkOwners)
  if (areReadable) {
    await check('the views', checkViews)
    await check('the default privileges', checkDefaultPrivileges)
    await check('the triggers', checkTriggers)
    await check('the functions', checkCopy)
    await checkRows(onRows, options)
    if (onRows === check) await check('two-phase commit', onCluster(checkTwoPhase))
  }
  await check('the clock', (context) => checkClockOffset(context, options.machineNow), 'server')
  const pooler = await unlessWaiting(check)('the pooler', checkPooler, 'database')
  if (pooler?.isEmbedded === true) return
  if (options.shared !== undefined) await check('locks for pg_dump', checkDumpLocks, 'database')
  for (const on of servers) {
    await on('notifications', checkNotificationQueue, 'server')
    // A distributed namespace cannot defer notifications, which is what this check suggests.
    if (onRows === check)
      await unlessWaiting(on)('waiting commits', checkWaitingCommits, 'database')
    await on('connections', (context) => checkConnections(context, areReadable), 'database')
    const locks = await unlessWaiting(on)('blocking sessions', checkBlockers, 'database')
    await unlessWaiting(on)(
      'old snapshots',
      (context) => checkSnapshots(context, locks?.blockers),
      'database',
    )
    await on('replication slots', checkSlots, 'server')
    await on('checkpoints', checkCheckpoints, 'server')
  }
  await check('prepared transactions on nodes', onCluster(checkPrepared), 'database')
  await check('citus.node_conninfo', onCluster(checkTcpSettings), 'database')
  if (onRows !== check) return
  const logins = onCluster((cluster, namespace) =>
    checkLogins(cluster, namespace, { isDistributed: false }),
  )
  await check('the nodes', logins, 'database')
}

/** Commits that wait for a standby keep their locks and hold back notifications. Other checks would blame them, or a pooler. */
function skipping(check: Checker): Checker {
  return async (what, _run, scope) => {
    await check(
      what,
      () => ({ skipped: [`${what}: commits wait for a synchronous standby`] }),
      scope,
    )
    return undefined
  }
}

async function checkRows(check: Checker, { targetOf, shared }: RunDiagnosisOptions): Promise<void> {
  await check('outbox messages', checkMessages)
  await check('hooks', checkHooks)
  const jobs = await check('the jobs', (context) => checkAttention(context, targetOf))
  await check('expired leases', checkLeases)
  await check('the releases of workers', checkReleases)
  if (jobs !== undefined) {
    const later = await check('jobs that are due later', (context) =>
      checkFutureJobs(context, jobs.facts),
    )
    const reported = [jobs, later].flatMap((result) => result?.findings ?? [])
    await check('schedules', (context) => checkSchedules(context, jobs.facts, reported))
  }
  await check('groups', checkGroups)
  await check('the times in the tables', checkClockJumps)
  await check('dead rows', checkDeadRows)
  await check('optional indexes', checkListIndexes)
  if (shared?.onLimitedQueues === undefined) return
  await check('limits', (context) =>
    readLimitedQueues(context)
      .then(shared.onLimitedQueues)
      .then(() => ({})),
  )
}

function onCluster(run: typeof checkPrepared): Check<CheckResult> {
  return async (context) => {
    const { server, executor, limits } = context
    if (!server.has_citus) return {}
    return clusterResult(await run(clusterSession(context), executor.namespace, limits.preparedMs))
  }
}

function withNode(result: Result, node: string | undefined): Result {
  if (node === undefined) return result
  const { findings = [], passed = [], skipped = [] } = result
  return {
    lacksStandby: result.lacksStandby === true,
    blockers: (result.blockers ?? []).map((subject) => `${subject} on ${node}`),
    findings: findings.map((each) => ({
      ...each,
      subject: each.subject === null ? node : `${each.subject} on ${node}`,
      cure: `On ${node}: ${each.cure}`,
    })),
    passed: passed.map((text) => `${node}: ${text}`),
    skipped: skipped.map((text) => `${node}: ${text}`),
  }
}

async function checkAttention(
  { runner, executor }: CheckContext,
  targetOf: RunDiagnosisOptions['targetOf'],
): Promise<CheckResult & { readonly facts: Facts }> {
  const facts = await readFacts(runner, executor, targetOf)
  const findings = attention(facts, targetOf)
  const isHealthy = findings.length === 0
  const passed = isHealthy ? ['no queue, kind, schedule or consumer needs attention'] : []
  // `checkLeases` reports that one.
  return { facts, findings: findings.filter((each) => !hasRule(each, 'leases-expired')), passed }
}

function diagnosisOf(executor: Executor, results: readonly Result[]): Diagnosis {
  const [blocker] = results.flatMap((result) => result.blockers ?? [])
  const lacksStandby = results.some((result) => result.lacksStandby === true)
  const all = results
    .flatMap((result) => result.findings ?? [])
    .map((each) => (lacksStandby ? withStandbyCure(each) : withBlockerCure(each, blocker)))
  const facts = results.find((result) => result.facts !== undefined)?.facts
  const findings = facts === undefined ? all : markEffects(facts, all)
  const ofLevel = (level: Finding['level']): readonly Finding[] =>
    findings.filter((each) => each.level === level)
  const suggestions = results.flatMap((result) => result.suggestions ?? [])
  return {
    at: new Date(executor.clock.now()),
    findings: [...ofLevel('error'), ...ofLevel('warning')],
    ...(suggestions.length > 0 && { suggestions }),
    passed: results.flatMap(({ passed }) => passed ?? []),
    skipped: results.flatMap(({ skipped }) => skipped ?? []),
  }
}

/** What to check when connecting to the server fails. */
function unreachable(error: DatabaseError): Finding {
  const problem = connectionProblemOf(error)
  return createFinding('error', 'unreachable', {
    message: problem?.message ?? error.message,
    cure: problem?.fix ?? cureOf(error),
  })
}

function cureOf(error: DatabaseError): string {
  const { sqlstate } = error
  if (isBudgetError(error)) return OWN_LIMIT
  if (isPasswordRejected(error)) return WRONG_PASSWORD
  if (sqlstate === null) return NO_RESPONSE
  return CURES.find(([state]) => sqlstate.startsWith(state))?.[1] ?? OTHER_ERROR
}

const OWN_LIMIT =
  'The limit is that of this client, not of the server. Raise connections in open(), or use diagnose() or millrace doctor, which connect by themselves.'

const WRONG_PASSWORD =
  'Check the user and password in the URL, and in the configuration of a pooler if you use one: psql "$DATABASE_URL"'

const NO_RESPONSE =
  'Check that the server is running (a full disk can stop it), that host and port are correct, and that no firewall blocks this machine: pg_isready --host <host> --port <port>'

const OTHER_ERROR =
  'The server or its pooler responds, but with an error. Check its log, and the free space on its disks.'

const CURES: readonly (readonly [sqlstate: string, cure: string])[] = [
  // A response with this class comes from a pooler. PgBouncer has one code for all its errors.
  [
    '08',
    'A pooler responds, but refuses the connection. Check the user, password and database name in the URL. Then see the log of the pooler: its server may be down.',
  ],
  [
    DISK_FULL,
    'The disk of the database is full. Enlarge it, or delete files that do not belong to PostgreSQL. Never delete files in pg_wal.',
  ],
  [
    '28',
    'The server refuses this user or this machine. Ask its administrator to check: select * from pg_hba_file_rules',
  ],
  ['3D000', 'Check the name of the database in the URL, or create it: createdb <name>'],
  [
    '53300',
    'All connections are in use. To see who holds them: select application_name, usename, count(*) from pg_stat_activity group by 1, 2 order by 3 desc',
  ],
  [
    '57P03',
    'The server is starting or stopping. If that persists, check its log and its free disk space. Try again in a moment: pg_isready --host <host>',
  ],
]
