import { InvalidOptionError, UnknownJobError } from '../../errors.ts'
import { JsonText } from '../../index.ts'
import type { ChangedStep, JobFilter, KindStep, Mill, Priority, StepOptions } from '../../index.ts'
import type { ChangedAnswer } from '../api-types/jobs.ts'
import type { CopiedAnswer } from '../api-types/requests.ts'
import type { Parameters } from '../parameters.ts'
import type { Board, Call, Routes } from '../route.ts'
import { HIDDEN } from '../secrets/secret-names.ts'
import { BODY_MEMBERS, FILTER_MEMBERS, jobsWanted } from './jobs-filter.ts'

const MEMBERS = ['ids', 'filter', 'why', 'dryRun', 'cursor']

export const jobsChanges: Routes = {
  'POST jobs/cancel': {
    does: 'change',
    async answer(call, board) {
      const { parameters } = call
      parameters.only(...MEMBERS, 'force')
      const options = { ...stepOf(call), force: parameters.flag('force') }
      return changed(await board.mill.jobs.cancel(await which(call, board), options))
    },
  },
  'POST jobs/retry': { does: 'change', answer: retry },
  'POST jobs/reschedule': {
    does: 'change',
    async answer(call, board) {
      const { parameters } = call
      parameters.only(...MEMBERS, 'at', 'priority')
      const to = { at: parameters.time('at'), priority: priorityOf(parameters) }
      return changed(await board.mill.jobs.reschedule(await which(call, board), to, stepOf(call)))
    },
  },
  'POST jobs/copy': { does: 'change', answer: copy },
}

async function retry(call: Call, board: Board): Promise<ChangedAnswer> {
  const { mill, redaction } = board
  call.parameters.only(...MEMBERS, 'from', 'force')
  const jobs = await which(call, board)
  const entry = call.parameters.count('from', MAX_ENTRY)
  const from = entry === undefined ? undefined : await stepName(mill, jobs, entry)
  const { repeated, afterFailure, blocked, ...result } = await mill.jobs.retry(jobs, {
    ...stepOf(call),
    from,
    force: call.parameters.flag('force'),
  })
  const nameOf = ({ kind, step }: KindStep): string => redaction.text(step, { kind, part: 'step' })
  return {
    ...changed(result),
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
  { mill, redaction }: Board,
): Promise<CopiedAnswer> {
  parameters.only('id', 'input')
  const id = parameters.required('id')
  const text = parameters.text('input')
  const by = viewer.by ?? undefined
  if (text === undefined) return mill.jobs.copy(id, { by })
  const stored = await mill.jobs.get(id, { text: true })
  if (stored === null) throw new UnknownJobError(id)
  const about = { kind: stored.kind, part: 'input' } as const
  const shown = redaction.document(stored.input, about, true)
  if (shown?.text !== stored.input.text && text.includes(HIDDEN)) {
    throw new InvalidOptionError('input', HIDDEN, IS_HIDDEN)
  }
  return mill.jobs.copy(id, { by, input: new JsonText(text) })
}

const IS_HIDDEN =
  'the dashboard hides a secret there. Replace it with the real value, or copy the job without an input.'

/** A bulk change returns after two seconds, so the viewer sees its progress. */
function stepOf({ parameters, viewer }: Call): StepOptions {
  return {
    by: viewer.by ?? undefined,
    why: parameters.text('why'),
    dryRun: parameters.flag('dryRun'),
    cursor: parameters.text('cursor'),
    within: '2s',
  }
}

/** The jobs to change: those with these ids, or all that match the filter. */
async function which(call: Call, board: Board): Promise<readonly string[] | JobFilter> {
  const { parameters } = call
  const ids = parameters.texts('ids')
  const fields = parameters.group('filter')
  if ((ids === undefined) === (fields === undefined)) {
    throw new InvalidOptionError('ids', ids, 'pass either ids or filter.')
  }
  if (fields === undefined) return ids ?? []
  fields.only(...FILTER_MEMBERS, ...BODY_MEMBERS)
  for (const [name, value] of Object.entries(parameters.object('filter') ?? {})) {
    if (value !== null) continue
    throw new InvalidOptionError(
      name,
      value,
      'it would match every job. Pass a value, or leave it out.',
    )
  }
  return jobsWanted({ ...call, parameters: fields }, board)
}

function priorityOf(parameters: Parameters): Priority | undefined {
  const priority = parameters.count('priority', 9)
  return PRIORITIES.find((each) => each === priority)
}

const PRIORITIES: readonly Priority[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]

function changed({ matched, applied, next }: ChangedStep): ChangedAnswer {
  return { matched, applied, next }
}
