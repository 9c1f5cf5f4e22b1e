import { traitsOf } from '../../core/finding-rules.ts'
import { formatAge, formatCount, formatNames } from '../../core/format/quantities.ts'
import { runTimeText } from '../../core/format/trend-text.ts'
import { formatNumber, sum } from '../../core/numbers.ts'
import { flag } from '../../database/migrate/migration-command.ts'
import type { Claims } from '../../worker/inspect/claimers.ts'
import type { Finding } from '../finding.ts'
import type { LockHolderRow } from './cause-statements.ts'
import type { Pace } from './causes.ts'
import { MAX_TIMES_USUAL } from './duration-statements.ts'
import type { Facts } from './facts.ts'
import { lostRuns } from './failure-rules.ts'
import type { DueJobs } from './queue-rules.ts'
import { holdersOf, isFull } from './slots.ts'

const MIN_LOCK_MS = 5_000
// Runs and waits are timed by different clocks, and in different statements.
const MAX_SKEW_MS = 5_000
const MIN_SLOWDOWN = 3
const MIN_SLOW_RUN_MS = 1_000

/** Says what makes jobs wait, and replaces advice that would not help against it. It adds no finding, and changes no level. */
export function withCauses(
  facts: Facts,
  due: readonly DueJobs[],
  findings: readonly Finding[],
): readonly Finding[] {
  const hasLostWorkers = lostRuns(facts).length > 0
  const full = due.filter(
    ({ jobs, claims }) => isFull(claims) && !facts.waitingForLimits.has(jobs.queue),
  )
  return findings.map((finding) => {
    const { subject } = finding
    const symptom = traitsOf(finding)?.symptom
    if (symptom === 'long-run') return withLockOfHungRun(facts, finding, full)
    if (symptom !== 'wait' || facts.waitingForLimits.has(subject ?? '')) return finding
    // Only runs that hang give a finding about waits a `job`, and its cure is for those.
    const isStalled = finding.job !== undefined
    const cure = hasLostWorkers && !isStalled ? lostWorkersCure(facts, finding) : finding.cure
    const own = full.filter(({ jobs }) => jobs.queue === subject)
    const waiting = own.find(({ jobs }) => jobs.kind === finding.kind) ?? own[0]
    const holder = waiting && findHolder(facts, waiting.claims)
    // A kind that waits for its own runs, which are as fast as ever, is an ordinary backlog.
    if (holder === undefined || (holder.kind === finding.kind && !holder.isSlow && !holder.lock))
      return { ...finding, cure }
    const cause = causeOf(holder)
    if (holder.lock) return { ...finding, cause, cure: lockCure(holder.kind, holder.lock) }
    const isSlow = holder.isSlow && !isStalled
    return { ...finding, cause, cure: isSlow ? slowRunsCure(facts, holder.kind, finding) : cure }
  })
}

function withLockOfHungRun(facts: Facts, finding: Finding, full: readonly DueJobs[]): Finding {
  const kind = finding.kind ?? finding.subject ?? ''
  const holder =
    full.map(({ claims }) => findHolder(facts, claims)).find((each) => each?.kind === kind) ??
    describeKind(facts, kind)
  if (holder?.lock === undefined) return finding
  return { ...finding, cause: causeOf(holder), cure: lockCure(kind, holder.lock) }
}

/** A kind whose runs keep slots. */
interface Holder {
  readonly kind: string
  readonly pace: Pace
  readonly isSlow: boolean
  readonly lock: LockHolderRow | undefined
  /** Set if other jobs wait for these slots. */
  readonly slots?: { readonly held: number; readonly all: number }
  /** Other kinds in these slots that have become slow. */
  readonly alsoSlow?: readonly string[]
}

/** The kind that has most of the slots, or the first of several slow ones that have most. */
function findHolder(facts: Facts, claims: Claims): Holder | undefined {
  const holders = holdersOf([claims])
  const slow = holders.kinds.filter((kind) => describeKind(facts, kind)?.isSlow)
  const kinds = holders.areMostly(slow) ? slow : holders.kinds.slice(0, 1)
  const [kind = '', ...alsoSlow] = kinds
  const holder = describeKind(facts, kind)
  if (holder === undefined || !holders.areMostly(kinds)) return undefined
  const jobs = sum(holders.runs.map((each) => (each.kind === kind ? each.jobs : 0)))
  // With batches or prefetching, there are more jobs than slots.
  const held = Math.max(1, Math.round((claims.slots * jobs) / claims.busy))
  return { ...holder, slots: { held, all: claims.slots }, alsoSlow }
}

function describeKind({ paces, lockHolders }: Facts, kind: string): Holder | undefined {
  const pace = paces.get(kind)
  if (pace === undefined) return undefined
  const isSlow = endsSlowly(pace) || hangs(pace)
  const lock = lockHolders.find((each) => mayBlock(each, pace))
  return { kind, pace, isSlow, lock: isSlow || pace.earlierMs === null ? lock : undefined }
}

/**
 * PostgreSQL does not know which run a connection belongs to, so the lock must be able to explain half of them. Waits
 * that began before those runs are not theirs. In a leader election, for example, some connections wait for days.
 */
function mayBlock({ age, waiting, shortest_wait: waitMs }: LockHolderRow, pace: Pace): boolean {
  return age >= MIN_LOCK_MS && waiting >= pace.running / 2 && waitMs <= pace.runningMs + MAX_SKEW_MS
}

function endsSlowly({ recentMs, earlierMs }: Pace): boolean {
  if (recentMs === null || earlierMs === null) return false
  return recentMs >= Math.max(MIN_SLOW_RUN_MS, MIN_SLOWDOWN * earlierMs)
}

function hangs({ runningMs, recentMs, earlierMs }: Pace): boolean {
  const usualMs = earlierMs ?? recentMs
  return usualMs !== null && runningMs >= MAX_TIMES_USUAL * Math.max(MIN_SLOW_RUN_MS, usualMs)
}

function causeOf(holder: Holder): NonNullable<Finding['cause']> {
  const { kind, slots, lock, alsoSlow = [] } = holder
  const share =
    slots?.all === 1
      ? 'the only slot'
      : slots && `${formatNumber(slots.held)} of ${formatNumber(slots.all)} slots`
  const sentences = [
    `${kind} has ${share ?? formatCount(holder.pace.running, 'running job')}; ${paceText(holder)}.`,
    ...(alsoSlow.length === 0 ? [] : [`Runs of ${formatNames(alsoSlow)} are slower too.`]),
    ...(lock === undefined ? [] : [lockText(lock)]),
  ]
  return {
    kind,
    message: sentences.join(' '),
    ...(typeof lock?.application === 'string' && { application: lock.application }),
  }
}

function paceText({ pace, isSlow }: Holder): string {
  const { runningMs, recentMs, earlierMs } = pace
  const haveEnded = recentMs !== null && (!isSlow || endsSlowly(pace))
  const current =
    haveEnded && runningMs < MIN_SLOWDOWN * Math.max(MIN_SLOW_RUN_MS, recentMs)
      ? `its runs take ${runTimeText(recentMs)}`
      : `its runs have lasted ${formatAge(runningMs)} so far`
  const beforeMs = earlierMs ?? recentMs
  return isSlow && beforeMs !== null
    ? `${current}, and took ${runTimeText(beforeMs)} before`
    : current
}

function lockText({ pid, application, role, state, age, waiting }: LockHolderRow): string {
  const program = application ?? 'a program without a name'
  return `Database session ${pid} (${program}, role ${role}, ${state}) holds a lock that blocks ${formatCount(waiting, 'connection')}. Its transaction or lock is at least ${formatAge(age)} old.`
}

function lockCure(kind: string, { pid }: LockHolderRow): string {
  return `The runs of ${kind} probably wait for the lock of session ${pid}, so neither more workers nor a longer timeout would help. Let it finish. If its transaction may be rolled back, end the session, as a superuser or as its role: select pg_terminate_backend(${pid})`
}

function slowRunsCure({ command }: Facts, kind: string, waiting: Finding): string {
  const cap =
    waiting.kind === kind
      ? ''
      : ' To keep slots free for other jobs, pass a concurrency to worker.handle() for this kind.'
  return `Find out what the runs of ${kind} wait for, such as a slow service, or a database lock, whose session doctor names. More workers would add to its load.${cap} To list its runs: ${command(`jobs list --oldest --state running ${flag('--kind', kind)}`)}`
}

function lostWorkersCure({ command }: Facts, { subject }: Finding): string {
  return `Workers were lost in the last 10 minutes. If they served this queue, fix that first, because new ones may be lost too. To list the workers: ${command('workers')}. To list the waiting jobs: ${command(`jobs list --oldest --waiting due ${flag('--queue', subject ?? '')}`)}`
}
