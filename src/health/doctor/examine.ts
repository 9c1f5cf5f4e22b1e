import type { Executor } from '../../database/connections/executor.ts'
import { DatabaseError } from '../../errors.ts'
import { attention } from '../attention/attention.ts'
import { readFacts } from '../attention/facts.ts'
import type { Facts } from '../attention/facts.ts'
import type { Diagnosis, Finding } from '../finding.ts'
import type { Limits, Outcome, Patient } from './check.ts'
import { checkJumps, checkOffset } from './clock-check.ts'
import { checkConnections } from './connection-check.ts'
import { checkPooler } from './pooler-check.ts'
import { checkCheckpoints, checkNotificationQueue, checkServer } from './server-check.ts'
import { serverFacts } from './server-statements.ts'
import { checkSlots, checkSnapshots } from './snapshot-check.ts'
import { checkTables } from './table-check.ts'
import { unreachable } from './unreachable.ts'
import { checkDeadRows, checkFuture, checkLeases, checkReleases } from './work-check.ts'

export interface ExamineOptions {
  readonly targetOf: (queue: string) => number
  readonly machineNow: () => number
  readonly limits: Limits
}

// The doctor must not add load to a server that already has problems.
const TIMEOUT = 5_000

/**
 * Runs all checks, one after the other, on a dedicated connection. Each statement is read-only, times
 * out after five seconds, and waits at most a second for a lock. A check that fails is reported as
 * skipped, so that the others still run for a role with few privileges.
 */
export async function examine(executor: Executor, options: ExamineOptions): Promise<Diagnosis> {
  const outcomes: Outcome[] = []
  let patient: Patient | undefined

  async function admit(): Promise<Patient> {
    if (patient?.session.isLost === false) return patient
    const purpose = { purpose: 'doctor', timeoutMs: TIMEOUT, prepare: false, lockTimeoutMs: 1_000 }
    const session = await executor.engine.connect(purpose)
    const runner = await executor.borrow(session)
    const [server] = await runner.run(serverFacts, {})
    if (server === undefined) throw new TypeError('the server did not describe itself')
    patient = { executor, session, runner, server, limits: options.limits }
    return patient
  }

  /** If a statement takes too long, its connection is discarded, and the next check opens a new one. */
  async function check<T extends Outcome>(what: string, run: Check<T>): Promise<T | undefined> {
    const admitted = await admit()
    try {
      const outcome = await run(admitted)
      outcomes.push(outcome)
      return outcome
    } catch (error) {
      if (!(error instanceof DatabaseError)) throw error
      outcomes.push({ skipped: [`${what}: ${error.message}`] })
      return undefined
    }
  }

  try {
    await runChecks(check, options)
  } catch (error) {
    if (!(error instanceof DatabaseError)) throw error
    outcomes.push({ findings: [unreachable(error)] })
  } finally {
    await patient?.session.close()
  }
  return diagnosisOf(executor, outcomes)
}

type Check<T> = (patient: Patient) => T | Promise<T>

async function runChecks(
  check: <T extends Outcome>(what: string, run: Check<T>) => Promise<T | undefined>,
  { targetOf, machineNow }: ExamineOptions,
): Promise<void> {
  await check('the server', checkServer)
  const tables = await check('the tables', checkTables)
  if (tables?.areReadable === true) {
    const jobs = await check('the jobs', (patient) => checkAttention(patient, targetOf))
    await check('expired leases', checkLeases)
    await check('the releases of workers', checkReleases)
    if (jobs !== undefined) {
      await check('jobs that are due later', (patient) => checkFuture(patient, jobs.facts))
    }
    await check('the times in the tables', checkJumps)
    await check('dead rows', checkDeadRows)
  }
  await check('the clock', (patient) => checkOffset(patient, machineNow))
  const pooler = await check('the pooler', checkPooler)
  if (pooler?.isEmbedded === true) return
  await check('notifications', checkNotificationQueue)
  await check('connections', (patient) => checkConnections(patient, tables?.areReadable === true))
  await check('old snapshots', checkSnapshots)
  await check('replication slots', checkSlots)
  await check('checkpoints', checkCheckpoints)
}

async function checkAttention(
  { runner, executor }: Patient,
  targetOf: ExamineOptions['targetOf'],
): Promise<Outcome & { readonly facts: Facts }> {
  const facts = await readFacts(runner, executor)
  const findings = attention(facts, targetOf)
  const isWell = findings.length === 0
  const passed = isWell ? ['no queue, kind, schedule or consumer needs attention'] : []
  return { facts, findings, passed }
}

function diagnosisOf(executor: Executor, outcomes: readonly Outcome[]): Diagnosis {
  const findings = outcomes.flatMap((outcome) => outcome.findings ?? [])
  const ofLevel = (level: Finding['level']): readonly Finding[] =>
    findings.filter((each) => each.level === level)
  return {
    at: new Date(executor.clock.now()),
    findings: [...ofLevel('error'), ...ofLevel('warning')],
    passed: outcomes.flatMap(({ passed }) => passed ?? []),
    skipped: outcomes.flatMap(({ skipped }) => skipped ?? []),
  }
}
