import { InvalidOptionError } from '../../errors.ts'
import type { ChangedStep, KindStep, Mill, StepOptions } from '../../index.ts'
import type { CancelResponse, RetryResponse } from '../api-types/actions.ts'
import type { ChangeResponse } from '../api-types/jobs.ts'
import { checkMayDelete, changeRoute } from '../route.ts'
import type { RouteContext, Call, Routes } from '../route.ts'
import { changeExpectedJobs } from './expected-job.ts'
import { CHANGE_FIELDS, inStates, isIds, priorityOf } from './job-selection.ts'
import type { Selection } from './job-selection.ts'
import { findReordering } from './message-order.ts'
import type { Redacted } from '../api-types/values.ts'

const FIELDS = [...CHANGE_FIELDS, 'expected']

export const jobChangeRoutes: Routes = {
  'POST jobs/cancel': changeRoute([...FIELDS, 'force'], cancel),
  'POST jobs/retry': changeRoute([...FIELDS, 'from', 'force', 'due', 'discardSignals'], retry),
  'POST jobs/acknowledge': changeRoute(FIELDS, async (call, context) =>
    changeExpectedJobs(call, context, {
      what: 'acknowledge-jobs',
      apply: (jobs, options) => context.mill.jobs.acknowledge(jobs, options),
    }),
  ),
  'POST jobs/reschedule': changeRoute([...FIELDS, 'at', 'priority'], async (call, context) => {
    const { parameters } = call
    const to = { at: parameters.time('at'), priority: priorityOf(parameters) }
    return changeExpectedJobs(call, context, {
      what: 'reschedule-jobs',
      after: to,
      apply: async (jobs, options) =>
        toChangeResponse(await context.mill.jobs.reschedule(jobs, to, options)),
    })
  }),
  'POST jobs/remove': changeRoute(null, async (call, context) => {
    const { mill } = context
    checkMayDelete(context)
    call.parameters.only(...FIELDS, 'descendants')
    const descendants = call.parameters.boolean('descendants')
    return changeExpectedJobs(call, context, {
      what: 'remove-jobs',
      apply: async (jobs, options) => ({
        ...(await mill.jobs.remove(jobs, { ...options, descendants })),
        ...(await findReordering(context, 'remove', { ...options, jobs })),
        ...(await countRunning(mill, jobs, options)),
      }),
    })
  }),
}

/** Of a filter, only the first step of a dry run counts them. */
async function countRunning(
  mill: Mill,
  jobs: Selection,
  { dryRun, cursor }: StepOptions,
): Promise<Pick<ChangeResponse, 'running'>> {
  if ((dryRun !== true && !isIds(jobs)) || cursor !== undefined) return {}
  const { value } = await mill.jobs.count(inStates(jobs, ['running']))
  return value === 0 ? {} : { running: value }
}

async function cancel(call: Call, context: RouteContext): Promise<CancelResponse> {
  const { mill } = context
  const force = call.parameters.boolean('force')
  const response = await changeExpectedJobs(call, context, {
    what: force ? 'force-cancel-jobs' : 'cancel-jobs',
    apply: async (jobs, options) => ({
      ...toChangeResponse(await mill.jobs.cancel(jobs, { ...options, force })),
      ...(await findReordering(context, 'cancel', { ...options, jobs })),
      ...(await countRunning(mill, jobs, options)),
    }),
  })
  if (response.job === undefined) return response
  const [job] = (await mill.jobs.list({ id: response.job.id }, { bodies: false }).page()).items
  const hook = job?.state === 'cancelled' ? job.hook : undefined
  return hook === undefined ? response : { ...response, hook }
}

async function retry(call: Call, context: RouteContext): Promise<RetryResponse> {
  const { mill, redaction } = context
  const { parameters } = call
  const entry = parameters.integer('from', MAX_ENTRY)
  const flags = {
    force: parameters.boolean('force'),
    discardSignals: parameters.boolean('discardSignals'),
    due: parameters.oneOf('due', ['now', 'as-before']),
  }
  const nameOf = ({ kind, step }: KindStep): Redacted =>
    redaction.text(step, { kind, part: 'step' })
  return changeExpectedJobs(call, context, {
    what: 'retry-jobs',
    async apply(jobs, options) {
      const from = entry === undefined ? undefined : await stepName(mill, jobs, entry)
      const result = await mill.jobs.retry(jobs, { ...options, ...flags, from })
      const { repeated, afterFailure, blocked, superseded } = result
      return {
        ...toChangeResponse(result),
        ...(await findReordering(context, 'retry', { ...options, jobs })),
        ...(blocked !== undefined && { blocked }),
        ...(superseded !== undefined && { superseded }),
        ...(repeated !== undefined && { repeated: repeated.map(nameOf) }),
        ...(afterFailure !== undefined && { afterFailure: afterFailure.map(nameOf) }),
      }
    },
  })
}

const MAX_ENTRY = 999_999_999

/** The page names a step by its entry, because it may see only a redacted name. */
async function stepName(mill: Mill, jobs: Selection, entry: number): Promise<string> {
  const [id, ...others] = isIds(jobs) ? jobs : []
  if (id === undefined || others.length > 0)
    throw new InvalidOptionError('from', entry, 'pass exactly one id with it.')
  for await (const step of mill.jobs.steps(id, { text: true }))
    if (step.entry === entry) return step.name
  throw new InvalidOptionError(
    'from',
    entry,
    'the job has no step with this entry. Reload the page.',
  )
}

function toChangeResponse({ matched, applied, next }: ChangedStep): ChangeResponse {
  return { matched, applied, next }
}
