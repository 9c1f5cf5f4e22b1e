import { InvalidOptionError, UnknownJobError } from '../../errors.ts'
import { JsonText } from '../../index.ts'
import type { ChangedStep, JobFilter, KindStep, Mill, Priority, StepOptions } from '../../index.ts'
import type { ChangeResponse } from '../api-types/jobs.ts'
import type { CopyResponse } from '../api-types/requests.ts'
import type { Parameters } from '../parameters.ts'
import type { RouteContext, Call, Routes } from '../route.ts'
import { HIDDEN } from '../secrets/secret-names.ts'
import { BODY_ONLY_FIELDS, FILTER_FIELDS, parseJobFilter } from './jobs-filter.ts'

const CHANGE_FIELDS = ['ids', 'filter', 'why', 'dryRun', 'cursor']

export const jobChangeRoutes: Routes = {
  'POST jobs/cancel': {
    type: 'change',
    async handle(call, context) {
      const { parameters } = call
      parameters.only(...CHANGE_FIELDS, 'force')
      const options = { ...bulkOptionsOf(call), force: parameters.boolean('force') }
      return toChangeResponse(
        await context.mill.jobs.cancel(await selectJobs(call, context), options),
      )
    },
  },
  'POST jobs/retry': { type: 'change', handle: retry },
  'POST jobs/reschedule': {
    type: 'change',
    async handle(call, context) {
      const { parameters } = call
      parameters.only(...CHANGE_FIELDS, 'at', 'priority')
      const to = { at: parameters.time('at'), priority: priorityOf(parameters) }
      return toChangeResponse(
        await context.mill.jobs.reschedule(
          await selectJobs(call, context),
          to,
          bulkOptionsOf(call),
        ),
      )
    },
  },
  'POST jobs/copy': { type: 'change', handle: copy },
}

async function retry(call: Call, context: RouteContext): Promise<ChangeResponse> {
  const { mill, redaction } = context
  call.parameters.only(...CHANGE_FIELDS, 'from', 'force')
  const jobs = await selectJobs(call, context)
  const entry = call.parameters.integer('from', MAX_ENTRY)
  const from = entry === undefined ? undefined : await stepName(mill, jobs, entry)
  const { repeated, afterFailure, blocked, ...result } = await mill.jobs.retry(jobs, {
    ...bulkOptionsOf(call),
    from,
    force: call.parameters.boolean('force'),
  })
  const nameOf = ({ kind, step }: KindStep): string => redaction.text(step, { kind, part: 'step' })
  return {
    ...toChangeResponse(result),
    ...(blocked !== undefined && { blocked }),
    ...(repeated !== undefined && { repeated: repeated.map(nameOf) }),
    ...(afterFailure !== undefined && { afterFailure: afterFailure.map(nameOf) }),
  }
}

const MAX_ENTRY = 999_999_999

/** The page names a step by its entry, because it may see only a redacted name. */
async function stepName(
  mill: Mill,
  jobs: readonly string[] | JobFilter,
  entry: number,
): Promise<string> {
  const [id, ...others]: readonly string[] = Array.isArray(jobs) ? jobs : []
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

/**
 * Enqueues a copy. The viewer may have edited the redacted input, which has the string `hidden` in place of
 * each secret.
 */
async function copy(
  { parameters, viewer }: Call,
  { mill, redaction }: RouteContext,
): Promise<CopyResponse> {
  parameters.only('id', 'input')
  const id = parameters.required('id')
  const text = parameters.string('input')
  const by = viewer.by ?? undefined
  if (text === undefined) return mill.jobs.copy(id, { by })
  const stored = await mill.jobs.get(id, { text: true })
  if (stored === null) throw new UnknownJobError(id)
  const about = { kind: stored.kind, part: 'input' } as const
  const redacted = redaction.document(stored.input, about, true)
  if (redacted?.text !== stored.input.text && text.includes(HIDDEN)) {
    throw new InvalidOptionError('input', HIDDEN, HIDDEN_SECRET_MESSAGE)
  }
  return mill.jobs.copy(id, { by, input: new JsonText(text) })
}

const HIDDEN_SECRET_MESSAGE =
  'the dashboard hides a secret there. Replace it with the real value, or copy the job without an input.'

/** A bulk change returns after two seconds, so the viewer sees its progress. */
function bulkOptionsOf({ parameters, viewer }: Call): StepOptions {
  return {
    by: viewer.by ?? undefined,
    why: parameters.string('why'),
    dryRun: parameters.boolean('dryRun'),
    cursor: parameters.string('cursor'),
    within: '2s',
  }
}

/** The jobs to change: those with these ids, or all that match the filter. */
async function selectJobs(
  call: Call,
  context: RouteContext,
): Promise<readonly string[] | JobFilter> {
  const { parameters } = call
  const ids = parameters.strings('ids')
  const fields = parameters.nested('filter')
  if ((ids === undefined) === (fields === undefined)) {
    throw new InvalidOptionError('ids', ids, 'pass either ids or filter.')
  }
  if (fields === undefined) return ids ?? []
  fields.only(...FILTER_FIELDS, ...BODY_ONLY_FIELDS)
  for (const [name, value] of Object.entries(parameters.object('filter') ?? {})) {
    if (value !== null) continue
    throw new InvalidOptionError(
      name,
      value,
      'it would match every job. Pass a value, or leave it out.',
    )
  }
  return parseJobFilter({ ...call, parameters: fields }, context)
}

function priorityOf(parameters: Parameters): Priority | undefined {
  const priority = parameters.integer('priority', 9)
  return PRIORITIES.find((each) => each === priority)
}

const PRIORITIES: readonly Priority[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]

function toChangeResponse({ matched, applied, next }: ChangedStep): ChangeResponse {
  return { matched, applied, next }
}
