import { InvalidOptionError } from '../../errors.ts'
import type { ChangeResponse, JobResponse } from '../api-types/jobs.ts'
import { ConflictError } from '../http-error.ts'
import type { Parameters } from '../parameters.ts'
import type { Call, RouteContext } from '../route.ts'
import { toJobResponse } from './job-response.ts'
import { changeSelectedJobs, inStates } from './job-selection.ts'
import type { JobChange } from './job-selection.ts'

const STATES = ['pending', 'suspended', 'running', 'completed', 'dead', 'cancelled'] as const

/** What has happened if the job is in the expected state, but this time differs. */
const TIMES = [
  ['dueAt', 'it has another due time now'],
  ['startedAt', 'another run has started since'],
  ['finishedAt', 'it was retried since, and has ended again'],
] as const

/** Like `changeSelectedJobs`, but a request with `expected` is refused if its one job is no longer as the viewer saw it. */
export async function changeExpectedJobs(
  call: Call,
  context: RouteContext,
  change: JobChange,
): Promise<ChangeResponse> {
  const { parameters } = call
  const expected = parameters.nested('expected')
  if (expected === undefined) return changeSelectedJobs(call, context, change)
  const id = onlyId(parameters)
  const read = async (): Promise<JobResponse | undefined> => {
    const { items } = await context.mill.jobs.list({ id }, { bodies: false }).page()
    return items.map((job) => toJobResponse(job, context.redaction))[0]
  }
  const before = await read()
  // After a removal, the page counts what remains.
  if (before === undefined && parameters.boolean('dryRun'))
    return changeSelectedJobs(call, context, change)
  checkExpected(before, expected)
  // The statement checks the state again. A retry needs an ended job anyway, and would treat a filter more strictly.
  const apply: JobChange['apply'] = (jobs, options) =>
    change.apply(change.what === 'retry-jobs' ? jobs : inStates(jobs, [before.state]), options)
  const response = await changeSelectedJobs(call, context, { ...change, apply })
  if (parameters.boolean('dryRun')) return response
  const job = await read()
  if (response.applied === 0) checkExpected(job, expected)
  return job === undefined ? response : { ...response, job }
}

function onlyId(parameters: Parameters): string {
  const ids = parameters.strings('ids') ?? parameters.nested('filter')?.strings('id')
  const [id, ...others] = ids ?? []
  if (id !== undefined && others.length === 0) return id
  throw new InvalidOptionError('ids', ids, 'pass exactly one id with expected.')
}

function checkExpected(
  job: JobResponse | undefined,
  expected: Parameters,
): asserts job is JobResponse {
  expected.only('state', ...TIMES.map(([name]) => name))
  if (job === undefined) throw conflict('it no longer exists', null)
  const state = job.waiting === 'suspended' ? 'suspended' : job.state
  if (state !== (expected.oneOf('state', STATES) ?? expected.required('state')))
    throw conflict(`it is ${state} now`, job.dueAt)
  for (const [name, difference] of TIMES) {
    const time = expected.time(name)?.toISOString()
    if (time !== undefined && time !== job[name]) throw conflict(difference, job.dueAt)
  }
}

function conflict(difference: string, dueAt: string | null): ConflictError {
  return new ConflictError(`The job was not changed, because ${difference}.`, { dueAt })
}
