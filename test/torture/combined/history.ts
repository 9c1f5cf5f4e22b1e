import type { JobRecord, JournalEntry } from 'millrace'
import { eventItem, firstRepeatedItem, replacesStep } from './kinds.ts'
import type { FollowUp, Trial } from './kinds.ts'
import { only } from './log.ts'
import type { Fact } from './log.ts'
import type { Member } from './members.ts'

/** All that the rules know: what handlers did, and what the public API says. */
export interface Evidence {
  readonly trial: Trial
  readonly facts: readonly Fact[]
  readonly jobs: readonly ObservedJob[]
  readonly children: readonly ObservedJob[]
  /** Stalls, rejected calls, and processes that ended by themselves. */
  readonly errors: readonly string[]
  readonly outages?: ObservedOutages | undefined
}

export interface ObservedOutages {
  readonly loses: Member['loses']
  readonly spans: readonly Span[]
  /** The facts of the wave's probes. */
  readonly probes: readonly Fact[]
}

/** On the clock of facts. */
export interface Span {
  readonly from: number
  readonly to: number
}

export interface ObservedJob {
  readonly id: string
  readonly state: JobRecord['state']
  readonly parent: string | null
  readonly run: number
  readonly failures: number
  readonly result: unknown
  readonly successor: string | undefined
  readonly journal: readonly Entry[]
  readonly followUps: readonly FollowUp[]
  readonly hooks: number
  /** The runs whose row is in the application's table. */
  readonly effects: readonly number[]
}

/** An entry of `jobs.journal`. Its times are not comparable with those of facts. */
export interface Entry {
  readonly outcome: JournalEntry['outcome']
  readonly at: number
  readonly run?: number | undefined
  readonly claimedAt?: number | undefined
  readonly error?: string | undefined
  /** The job has waited since then for someone to continue it. */
  readonly isRefusal?: boolean
  /** Those of the job after this run, if it runs again. */
  readonly failures?: number | undefined
}

/** One call of a handler. It was certainly in progress from `start` to `last`. */
export interface ObservedRun {
  readonly name: string
  readonly job: string
  readonly number: number
  readonly key: string
  readonly revision: number
  readonly start: Fact & { readonly what: 'started' }
  readonly last: Fact
  readonly facts: readonly Fact[]
  readonly entry: Entry | undefined
  /** Its lease expired. On a slow machine, that can happen to any run. */
  readonly isLost: boolean
  /** A fault hit its process. */
  readonly wasHit: boolean
}

export interface History extends Evidence {
  /** In the order of their starts. */
  readonly runs: readonly ObservedRun[]
}

/** Yields a message for each violation. */
export type Rule = (history: History) => Iterable<string>

export function historyOf(evidence: Evidence): History {
  const runs = only(evidence.facts, 'started').map((start): ObservedRun => {
    const { job, run: number, key, process } = start
    const facts = evidence.facts.filter(
      (fact) => 'run' in fact && fact.job === job && fact.run === number,
    )
    const journal = evidence.jobs.find(({ id }) => id === job)?.journal ?? []
    const entries = journal.filter(({ run }) => run === number)
    const revision = Math.max(...start.revisions)
    // The commit of a transaction ends the run, although the handler continues.
    const isOver = (fact: Fact): boolean =>
      evidence.trial.transaction !== 'none' && ['returned', 'unlocking'].includes(fact.what)
    return {
      name: `run ${number} of ${job} (${key}, revision ${revision})`,
      job,
      number,
      key,
      revision,
      start,
      last: facts.findLast((fact) => fact.what !== 'aborted' && !isOver(fact)) ?? start,
      facts,
      entry: entries[0],
      isLost: entries.some(isCrash) || wasAborted({ facts }, 'LeaseLostError'),
      wasHit: only(evidence.facts, 'process-hit').some(({ target }) => target === process),
    }
  })
  return { ...evidence, runs }
}

export function entryOf(entry: JournalEntry): Entry {
  const run = 'startedAt' in entry ? entry : 'lastRun' in entry ? entry.lastRun : undefined
  const error = 'error' in entry ? entry.error : null
  return {
    outcome: entry.outcome,
    at: entry.at.getTime(),
    run: 'run' in entry ? entry.run : undefined,
    claimedAt: run?.startedAt.getTime(),
    error: error === null ? undefined : `${error.name}: ${error.message}`,
    isRefusal: error?.refusal !== undefined,
    failures: 'failures' in entry ? entry.failures : undefined,
  }
}

/** The worker's schema rejected the input. */
export function isRejection({ error = '' }: Entry): boolean {
  return error.startsWith('InvalidInputError')
}

export function isCrash({ outcome, error = '' }: Entry): boolean {
  return outcome === 'stale-recovered' || (outcome === 'dead' && /\blease\b/.test(error))
}

type Facts = Pick<ObservedRun, 'facts'>

export function has({ facts }: Facts, ...whats: readonly Fact['what'][]): boolean {
  return only(facts, ...whats).length > 0
}

export function abortOf({ facts }: Facts, ...errors: readonly string[]): Fact | undefined {
  return only(facts, 'aborted').find(({ error }) => errors.includes(error))
}

export function wasAborted(run: Facts, ...errors: readonly string[]): boolean {
  return abortOf(run, ...errors) !== undefined
}

/** False if either is missing. */
export function isBefore(first: Fact | undefined, second: Fact | undefined): boolean {
  return first !== undefined && second !== undefined && first.position < second.position
}

export function overlapsAny(spans: readonly Span[], { from, to }: Span): boolean {
  return spans.some((span) => span.from <= to && from <= span.to)
}

export function runsOf({ runs }: History, job: string): readonly ObservedRun[] {
  return runs.filter((run) => run.job === job)
}

export function previousRun(history: History, run: ObservedRun): ObservedRun | undefined {
  return runsOf(history, run.job).findLast(({ number }) => number < run.number)
}

/** The run that completed the job. */
export function finalRun(history: History, job: ObservedJob): ObservedRun | undefined {
  if (job.state !== 'completed') return undefined
  return runsOf(history, job.id).find(({ number }) => number === job.run)
}

/** Whether the run started after a manual retry of its job. */
export function isRetried({ facts, jobs }: History, run: ObservedRun): boolean {
  const job = jobs.find(({ id }) => id === run.job)
  const isRedriven = job !== undefined && countEntries(job, 'redriven') > 0
  return isRedriven && isBefore(only(facts, 'retrying')[0], run.start)
}

export function hasRestarted(run: ObservedRun): boolean {
  return has(run, 'restarting') && run.entry?.outcome === 'paused'
}

export function followsRestart(history: History, { job, number }: ObservedRun): boolean {
  return runsOf(history, job).some((run) => run.number < number && hasRestarted(run))
}

/** The runs of a job before its restart, and those after it. */
export function splitAtRestart(
  history: History,
  runs: readonly ObservedRun[],
): readonly (readonly ObservedRun[])[] {
  return [false, true].map((isAfter) =>
    runs.filter((run) => followsRestart(history, run) === isAfter),
  )
}

/** Whether a restart or a retry with `from` between the runs has discarded the item. */
export function wasDiscarded(
  history: History,
  [first, second]: readonly [ObservedRun, ObservedRun],
  item: number,
): boolean {
  const follows = history.trial.event === 'retry-from' ? isRetried : followsRestart
  return (
    item >= firstRepeatedItem(history.trial) && !follows(history, first) && follows(history, second)
  )
}

/** A retry with `from` keeps the carry, so the handler does not return to the steps before its position. */
export function skipsDiscarded(history: History, job: string, item: number): boolean {
  if (history.trial.event !== 'retry-from' || item < firstRepeatedItem(history.trial)) return false
  const retried = runsOf(history, job).find((run) => isRetried(history, run))
  return retried !== undefined && item < retried.start.item
}

export function isPatched({ facts }: Facts): boolean {
  return only(facts, 'patched').some(({ value }) => value)
}

/** Whether a patch gives the item a different step in each run. `step-at-most-once` judges that case. */
export function hasTwoSteps(
  { trial }: History,
  [first, second]: readonly [ObservedRun, ObservedRun],
  item: number,
): boolean {
  return replacesStep(trial) && item === eventItem(trial) && isPatched(first) !== isPatched(second)
}

export function hasWorked({ facts }: Facts, item: number): boolean {
  return only(facts, 'working').some((fact) => fact.item === item)
}

/** The job that `add_job` returned for the invalid input. */
export function invalidJob({ facts, jobs }: History): ObservedJob | undefined {
  const [call] = only(facts, 'enqueued-invalid')
  return jobs.find(({ id }) => id === call?.job)
}

/** Without the runs before a deploy changed the kind. */
export function currentRuns({ runs, facts }: History): readonly ObservedRun[] {
  const [deployed] = only(facts, 'deployed')
  return runs.filter(({ start }) => !isBefore(start, deployed))
}

export function countEntries(job: ObservedJob, ...outcomes: readonly Entry['outcome'][]): number {
  return job.journal.filter(({ outcome }) => outcomes.includes(outcome)).length
}

/** Each item with each later one. */
export function pairsOf<T>(items: readonly T[]): readonly (readonly [T, T])[] {
  return items.flatMap((one, index) => items.slice(index + 1).map((other) => [one, other] as const))
}

export function batchOf({ runs }: History, run: ObservedRun): readonly ObservedRun[] {
  const { batch } = run.start
  return batch === undefined ? [run] : runs.filter(({ start }) => start.batch === batch)
}
