import type { Evidence, Execution, Interruption, RunRecord, TortureJob } from './evidence.ts'

/**
 * Returns a message for each violation of what must hold under any faults: no job is lost,
 * duplicated or stuck; every run is recorded once and executed once, by one worker at a time; and
 * every run that was taken from a worker is explained by a fault.
 */
export function violationsOf(evidence: Evidence): readonly string[] {
  const known = indexOf(evidence)
  return [
    ...enqueueViolations(evidence),
    ...evidence.jobs.flatMap((job) => [
      ...tableViolations(job),
      ...recordViolations(job, known),
      ...endViolations(job, known, evidence.failureLimit),
    ]),
    ...evidence.records.flatMap((record) => [
      ...executionViolations(record, known),
      ...lossViolations(record, known),
      ...orderViolations(record, known),
      ...overlapViolations(record, known),
    ]),
    ...evidence.executions.flatMap((execution) => unrecordedViolations(execution, known)),
  ]
}

/** Whether the run was taken from a lost worker. */
export function isRecovered(record: RunRecord): boolean {
  return record.recoveredBy !== null
}

// How far the clocks of two clients may differ: each is synchronised with the database's, and off
// by up to half a round trip of 500 ms.
const MAX_SKEW_MS = 500
// What keeps a worker from its leases for so long that others may take its runs.
const STALLS: ReadonlySet<Interruption['what']> = new Set(['kill', 'freeze', 'crash'])

interface Index {
  /** The records of a job, in the order of their runs. */
  readonly ofJob: ReadonlyMap<string, readonly RunRecord[]>
  readonly ofRun: ReadonlyMap<string, RunRecord>
  readonly executions: ReadonlyMap<string, readonly Execution[]>
  readonly interruptions: readonly Interruption[]
}

function indexOf({ records, executions, interruptions }: Evidence): Index {
  return {
    ofJob: groupBy(
      records.toSorted((a, b) => a.run - b.run),
      ({ job }) => job,
    ),
    ofRun: new Map(records.map((record) => [runKey(record), record])),
    executions: groupBy(executions, runKey),
    interruptions,
  }
}

function enqueueViolations({ enqueues, jobs, interruptions }: Evidence): readonly string[] {
  const violations: string[] = []
  const byNumber = groupBy(jobs, ({ number }) => number)
  for (const { number, id, expected } of enqueues) {
    const found = byNumber.get(number) ?? []
    if (expected === 'there' && !found.some((job) => id === null || job.id === id)) {
      violations.push(
        `enqueue ${number} was acknowledged with ${id ?? 'a commit'}, and there is no such job`,
      )
    }
    if (expected === 'absent' && found.length > 0) {
      violations.push(`enqueue ${number} was rolled back, and there is a job of it`)
    }
  }
  const enqueued = new Set(enqueues.map(({ number }) => number))
  // A producer that was killed had enqueues in progress that it never logged.
  const mayBeUnlogged = interruptions.some(({ what }) => what === 'kill-producer')
  for (const [number, { length }] of byNumber) {
    if (length > 1) violations.push(`enqueue ${number} made ${length} jobs`)
    if (!enqueued.has(number) && !mayBeUnlogged)
      violations.push(`no producer enqueued the job of ${number}`)
  }
  return violations
}

function tableViolations({ id, places }: TortureJob): readonly string[] {
  if (places.length === 1 && places[0] === 'finished') return []
  return [`job ${id} did not end in exactly one table: it is in ${places.join(' and ') || 'none'}`]
}

/** Runs 1 … n, each recorded once, the last one the end and no other. */
function recordViolations({ id }: TortureJob, { ofJob }: Index): readonly string[] {
  const violations: string[] = []
  const records = ofJob.get(id) ?? []
  const runs = records.map(({ run }) => run)
  if (runs.length === 0 || runs.some((run, position) => run !== position + 1)) {
    violations.push(
      `job ${id} has records of the runs ${runs.join(', ') || 'none'}, not of each once`,
    )
  }
  const ends = records.filter(isEnd)
  if (ends.length !== 1 || ends[0] !== records.at(-1)) {
    violations.push(`job ${id} went ${records.map(({ outcome }) => outcome).join(', ')}`)
  }
  return violations
}

/** Ended as its task says, and with as many failures as were recorded. */
function endViolations(job: TortureJob, { ofJob }: Index, failureLimit: number): readonly string[] {
  const records = ofJob.get(job.id) ?? []
  const end = records.at(-1)
  if (end === undefined) return []
  const violations: string[] = []
  const failed = records.filter(isFailure).length
  if (end.failures !== failed) {
    violations.push(`job ${job.id} counts ${end.failures} failures, its records show ${failed}`)
  }
  const ended = end.outcome === 'dead' ? (end.reason ?? 'dead') : end.outcome
  const reachedLimit = ended === 'failed' && failed === failureLimit
  // Runs that were taken from their workers count as failures: any task may reach the limit by them.
  const mayFail = job.ends === 'failed' || records.some(isRecovered)
  const isAsPlanned = ended === 'failed' ? reachedLimit && mayFail : ended === job.ends
  if (!isAsPlanned) violations.push(`job ${job.id} ended ${ended} after ${failed} failures`)
  if (ended === 'completed' && failed < job.failures) {
    violations.push(
      `job ${job.id} completed after ${failed} failures, its task plans ${job.failures}`,
    )
  }
  return violations
}

/**
 * Executed exactly once, by the worker that the record names; or not at all if it was released or
 * recovered before it started.
 */
function executionViolations(
  record: RunRecord,
  { executions, interruptions }: Index,
): readonly string[] {
  const found = executions.get(runKey(record)) ?? []
  const wentBack = record.outcome === 'released' || isRecovered(record)
  const mayBeMissing = wentBack && interruptions.some((each) => concerns(each, record))
  if (found.length === 0 && !mayBeMissing) return [`${nameOf(record)} was never executed`]
  if (found.length > 1) return [`${nameOf(record)} was executed ${found.length} times`]
  const violations: string[] = []
  for (const { worker, endedAt } of found) {
    if (worker !== record.worker) {
      violations.push(`${nameOf(record)} is recorded of ${record.worker}, executed by ${worker}`)
    }
    if (endedAt === null && !wentBack) {
      violations.push(`${nameOf(record)} is recorded as ${record.outcome}, its handler did not end`)
    }
  }
  return violations
}

function unrecordedViolations(execution: Execution, { ofRun }: Index): readonly string[] {
  return ofRun.has(runKey(execution)) ? [] : [`${nameOf(execution)} was executed and not recorded`]
}

/** A run is taken only from a worker that had a fault meanwhile. */
function lossViolations(record: RunRecord, { interruptions }: Index): readonly string[] {
  if (!isRecovered(record)) return []
  const isExplained = interruptions.some((each) => STALLS.has(each.what) && concerns(each, record))
  return isExplained ? [] : [`${nameOf(record)} was taken from ${record.worker}, which was healthy`]
}

/** A run begins after the one before it was over. */
function orderViolations(record: RunRecord, { ofRun }: Index): readonly string[] {
  const next = ofRun.get(runKey({ job: record.job, run: record.run + 1 }))
  if (next === undefined || record.at <= next.startedAt + MAX_SKEW_MS) return []
  return [`${nameOf(next)} began ${record.at - next.startedAt} ms before the end of the one before`]
}

/**
 * Two executions of a job overlap only where the first had lost its lease, and was aborted in time
 * if its worker was reachable.
 */
function overlapViolations(
  record: RunRecord,
  { executions, interruptions }: Index,
): readonly string[] {
  const [own] = executions.get(runKey(record)) ?? []
  const [next] = executions.get(runKey({ job: record.job, run: record.run + 1 })) ?? []
  if (own === undefined || next === undefined) return []
  if (own.endedAt !== null && own.endedAt <= next.beganAt) return []
  if (own.endedAt === null && own.abortedAt === null) return []
  if (!isRecovered(record))
    return [`${nameOf(next)} began while the run before still held its lease`]
  const wasUnreachable = interruptions.some(
    (each) => each.worker === record.worker && STALLS.has(each.what) && concerns(each, record),
  )
  const wasAborted = own.abortedAt !== null && own.abortedAt <= next.beganAt
  return wasAborted || wasUnreachable
    ? []
    : [`${nameOf(record)} was not aborted when it lost its lease`]
}

/** Whether the interruption touched the worker of this run while the run was its own. */
function concerns({ worker, from, to }: Interruption, record: RunRecord): boolean {
  const isOfWorker = worker === null || worker === record.worker
  return isOfWorker && from <= record.at + MAX_SKEW_MS && to >= record.startedAt - MAX_SKEW_MS
}

function isEnd({ outcome }: RunRecord): boolean {
  return outcome === 'completed' || outcome === 'dead' || outcome === 'cancelled'
}

function isFailure({ outcome, isSpared }: RunRecord): boolean {
  if (isSpared === true) return false
  return outcome === 'retried' || outcome === 'stale-recovered' || outcome === 'dead'
}

function nameOf({ job, run }: { readonly job: string; readonly run: number }): string {
  return `run ${run} of job ${job}`
}

function runKey({ job, run }: { readonly job: string; readonly run: number }): string {
  return `${job} ${run}`
}

function groupBy<T, Key>(values: readonly T[], keyOf: (value: T) => Key): Map<Key, T[]> {
  const groups = new Map<Key, T[]>()
  for (const value of values) {
    const key = keyOf(value)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [value])
    else group.push(value)
  }
  return groups
}
