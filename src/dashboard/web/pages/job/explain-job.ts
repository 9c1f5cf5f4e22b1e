import type { JobPageResponse, StepResponse } from '../../../api-types/jobs.ts'
import { distanceText, durationText } from '../../format/duration.ts'
import { pluralize } from '../../format/numbers.ts'
import { sentence } from '../../../../core/format/sentence.ts'

/** Explains the state of a job in sentences. Times are ISO strings, which the page formats later. */
export function explainJob(
  {
    job,
    explain,
    hook,
  }: Pick<JobPageResponse, 'job' | 'explain'> & { hook?: JobPageResponse['hook'] },
  now: number,
  steps: readonly StepResponse[] = [],
): string {
  switch (job.state) {
    case 'pending':
      return pendingText({ job, explain }, now)
    case 'running':
      return runningText(job, now) + runningStepsText(explain, now)
    case 'completed':
      return `It completed at ${job.finishedAt}${tookText(job)}.`
    case 'dead':
      return deadText(job, steps) + (hook === undefined ? '' : ` Its hook is ${hook.state}.`)
    case 'cancelled':
      return `${job.by ?? 'It was cancelled'}${job.by === null ? '' : ' cancelled it'} at ${job.finishedAt}${
        job.why === null ? '' : `: “${job.why}”`
      }.`
  }
}

type Job = JobPageResponse['job']

function pendingText(
  { job, explain }: Pick<JobPageResponse, 'job' | 'explain'>,
  now: number,
): string {
  const [first, ...others] = explain.reasons
  if (first === undefined) return 'It is due. A worker may take it at any moment.'
  const isOwnTime = first.code === 'not-due' && first.limit === undefined
  const opening = isOwnTime ? notDueText(job, now) : sentence(first.text)
  const more = others.map(({ text }) => sentence(text))
  return [opening, failuresText(job), ...more].filter((text) => text !== '').join(' ')
}

function notDueText({ waiting, dueAt }: Job, now: number): string {
  if (dueAt === null) return 'It is waiting.'
  const verb = waiting === 'retrying' ? 'runs again' : waiting === 'paused' ? 'resumes' : 'runs'
  const why = waiting === 'paused' ? ' Its handler paused it.' : ''
  return `It ${verb} at ${dueAt}, in ${distanceText(Date.parse(dueAt) - now)}.${why}`
}

function failuresText({ failures, failureLimit }: Job): string {
  return failures === 0
    ? ''
    : `It has ${pluralize(failures, 'failure')}; the limit is ${failureLimit}.`
}

function runningText({ startedAt, worker, cancelRequestedAt }: Job, now: number): string {
  const since = startedAt === null ? '' : ` for ${distanceText(now - Date.parse(startedAt))}`
  const opening = `It has been running${since} in ${worker ?? 'a worker'}.`
  if (cancelRequestedAt === null) return opening
  return `${opening} Cancellation was requested ${distanceText(now - Date.parse(cancelRequestedAt))} ago, but the handler has not stopped yet.`
}

/** Names the step that has been running longest. The timeline has the others. */
export function runningStepsText(explain: JobPageResponse['explain'], now: number): string {
  const [step, ...others] = explain.runningSteps ?? []
  if (step === undefined) return ''
  const more = others.length === 0 ? '' : `, beside ${pluralize(others.length, 'other step')}`
  return ` The step “${step.name}” has been running for ${distanceText(now - Date.parse(step.startedAt))} (attempt ${step.attempt})${more}.`
}

function tookText({ startedAt, finishedAt, run }: Job): string {
  if (startedAt === null || finishedAt === null) return ''
  const took = Date.parse(finishedAt) - Date.parse(startedAt)
  return `. Run ${run} took ${durationText(took)}`
}

const STEP_ERRORS: ReadonlySet<string | undefined> = new Set([
  'StepFailedError',
  'CallFailedError',
  'WaitTimeoutError',
])

/** A workflow dies before its own limit if it does not catch the failure of a step. */
function failedStepText({ error }: Job, steps: readonly StepResponse[]): string {
  const call = steps.find(({ child }) => child !== null && error?.message.includes(child))
  if (call?.hasChildCompleted)
    return 'Its child job had failed, and has completed since. Retry the workflow to continue with the result of the child.'
  // A viewer who may not see payloads has only the name.
  const isCall = call !== undefined || error?.name === 'CallFailedError'
  return `${isCall ? 'A child job did not complete' : 'A step or wait failed'}, which ends a workflow without further retries.`
}

function deadText(job: Job, steps: readonly StepResponse[]): string {
  const { reason, finishedAt, failures, failureLimit, crashLimit, expiresAt } = job
  const since = `It has been dead since ${finishedAt}.`
  const hasFailedStep = steps.some(({ outcome }) => outcome === 'failed' || outcome === 'timed-out')
  const isByStep =
    STEP_ERRORS.has(job.error?.name) ||
    (hasFailedStep && failures < failureLimit && crashLimit === undefined)
  if (reason === 'failed' && isByStep) return `${since} ${failedStepText(job, steps)}`
  if (reason === 'failed' && crashLimit !== undefined && failures < failureLimit) {
    return `${since} Its run was interrupted; the crash limit is ${crashLimit}.`
  }
  if (reason === 'failed') {
    return `${since} It failed ${failures === 1 ? 'once' : `${failures} times`}; the limit is ${failureLimit}.`
  }
  if (reason === 'gave-up') return `${since} Its handler gave up.`
  if (reason === 'expired') {
    return `${since} It expired${expiresAt === null ? '' : ` at ${expiresAt}`} before it ${job.run === 0 ? 'ran' : 'was done'}.`
  }
  if (reason === 'undecodable') return `${since} Its input cannot be read.`
  return since
}
