import assert from 'node:assert'
import type { JournalEntry } from '../../../src/index.ts'
import { LIMITS } from './programs.ts'
import type { Case } from './programs.ts'
import type { Outage, Result, Trial } from './trial.ts'

/** A job, beside the same job without an outage. */
interface Comparison {
  readonly job: Result
  readonly control: Result
  readonly outage: Outage
  readonly trial: Trial
}

const STEP_WRITES = /step|child call/
const ONE_ATTEMPT_WRITES = new Set(['step with one attempt', 'at-most-once step'])

/** Each returns whether it holds. The applications' own code never fails. */
const PROPERTIES: Record<string, (comparison: Comparison) => boolean> = {
  'no failure is counted': ({ job, outage }) =>
    failuresOf(job).every((entry) => isDocumentedFailure(entry, job, outage)),

  'a completed job has all its effects, or it cannot repeat and a warning names it': ({
    job,
    control,
    trial,
  }) =>
    job.state !== 'completed' ||
    (job.bookings === control.bookings && control.sent.every((name) => job.sent.includes(name))) ||
    (!mayRepeat(job) &&
      trial.warnings.some(({ code, id }) => code === 'return-after-abort' && id === job.id)),

  'effects repeat only after a recorded crash or put-back, and never at most once': ({ job }) => {
    const isOnce = job.limits === 'at most once' || job.write === 'at-most-once step'
    const earlierRuns = job.journal.filter(({ outcome }) =>
      /retried|recovered|released/.test(outcome),
    )
    const max = isOnce ? 1 : 1 + earlierRuns.length
    return job.bookings <= 1 && job.sent.every((name) => countOf(name, job) <= max)
  },

  'the transaction of a job that may repeat begins with its locks': ({ job }) =>
    !mayRepeat(job) || !job.hasBegunWithoutLock,

  'the job ends, and until then the log says why not': ({ job, outage, trial }) => {
    const isExplanation = ({ cause, worker, message }: Trial['warnings'][number]) =>
      outage.state === 'logins rejected'
        ? String(worker).includes(trial.worker) && String(message).includes('restart')
        : cause !== undefined
    const hasEnded = job.state === 'completed' || job.state === 'dead'
    return hasEnded && (!job.wasLiveAtRepair || trial.warningsAtRepair.some(isExplanation))
  },
}

export function violationsOf(trial: Trial, outage: Outage, controls: readonly Result[]): string[] {
  return trial.results.flatMap((job) => {
    const control = controls.find(({ write }) => write === job.write)
    assert(control)
    return Object.entries(PROPERTIES)
      .filter(([, holds]) => !holds({ job, control, outage, trial }))
      .map(([property]) => `${property}: ${summaryOf(job)}`)
  })
}

/** The runs that counted as failures. Recovery has its own rules for those that were lost. */
function failuresOf({ journal }: Result): readonly JournalEntry[] {
  let failures = 0
  return journal.filter((entry) => {
    const before = failures
    if ('failures' in entry) failures = entry.failures
    if (entry.outcome === 'dead') return !wasLost(entry)
    return entry.outcome === 'retried' && failures > before
  })
}

function wasLost(entry: JournalEntry): boolean {
  return /^LeaseLostError|was interrupted/.test(errorOf(entry))
}

/** The exceptions in docs/reference/workers.md#outages. */
function isDocumentedFailure(entry: JournalEntry, job: Result, outage: Outage): boolean {
  const error = errorOf(entry)
  if (error.includes('ran longer than its timeout'))
    return outage.exceeds === 'timeout' && !job.write.startsWith('transaction')
  // A lost attempt is the last one of such a step.
  if (error.startsWith('StepFailedError') && /did not end|before its result/.test(error))
    return job.write !== 'mark of a step' && (!mayRepeat(job) || ONE_ATTEMPT_WRITES.has(job.write))
  if (job.write === 'checkpoint' || job.write === 'lock renewal') return !mayRepeat(job)
  const hasOneCrash = job.limits === 'at most once' || job.limits === 'failures with one crash'
  if (outage.state === 'disk full') return hasOneCrash
  return STEP_WRITES.test(job.write) && job.limits === 'failures with one crash'
}

function mayRepeat({ limits }: Case): boolean {
  const { failures = 50, crashes = failures }: Record<string, number> = LIMITS[limits]
  return crashes > 1
}

function countOf(name: string, { sent }: Result): number {
  return sent.filter((each) => each === name).length
}

function errorOf(entry: JournalEntry): string {
  return 'error' in entry && entry.error !== null
    ? `${entry.error.name}: ${entry.error.message}`
    : ''
}

export function summaryOf(job: Result): string {
  const runs = job.journal.map((entry) => `${entry.outcome} ${errorOf(entry).slice(0, 100)}`.trim())
  const effects = `sent [${job.sent.join()}], booked ${job.bookings}`
  return `${job.write}, ${job.reaction}, ${job.limits}: ${job.state}, ${effects}, journal [${runs.join('; ')}]`
}
