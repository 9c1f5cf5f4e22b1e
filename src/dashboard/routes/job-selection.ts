import { InvalidOptionError } from '../../errors.ts'
import type { JobDecision, JobFilter, JobState, Priority, StepOptions, Mill } from '../../index.ts'
import type { ChangeResponse } from '../api-types/jobs.ts'
import type { Parameters } from '../parameters.ts'
import { decisionFromRequest } from '../route.ts'
import type { Call, RouteContext } from '../route.ts'
import { BODY_ONLY_FIELDS, FILTER_FIELDS, parseJobFilter } from './jobs-filter.ts'
import { epochMsOf } from '../../core/time/instant.ts'

export const CHANGE_FIELDS: readonly string[] = [
  'ids',
  'filter',
  'why',
  'dryRun',
  'cursor',
  'limit',
  'countedAt',
]

export type Selection = readonly string[] | JobFilter

export interface JobChange {
  readonly what: JobDecision['what'] | 'remove-jobs' | 'acknowledge-jobs'
  /** The new values, for the audit log. */
  readonly after?: JobDecision['after']
  readonly apply: (jobs: Selection, options: StepOptions) => Promise<ChangeResponse>
}

/** One step of a change to the jobs that a request selects. It returns after two seconds, so the viewer sees progress. */
export async function changeSelectedJobs(
  call: Call,
  context: RouteContext,
  { what, after, apply }: JobChange,
): Promise<ChangeResponse> {
  const { parameters } = call
  const { clock } = context.clientContext
  const decision = decisionFromRequest(call)
  const dryRun = parameters.boolean('dryRun')
  const cursor = parameters.string('cursor')
  const limit = parameters.integer('limit', Number.MAX_SAFE_INTEGER)
  if (limit === 0) throw new InvalidOptionError('limit', 0, 'pass 1 or more, or leave it out.')
  const countedAt = parameters.time('countedAt')
  const selected = await selectJobs(call, context)
  const startedAt = new Date(clock.now())
  const jobs =
    countedAt === undefined || isIds(selected)
      ? selected
      : asCounted(selected, countedAt, what === 'retry-jobs' || what === 'acknowledge-jobs')
  const step = (which = jobs): Promise<ChangeResponse> =>
    apply(which, { ...decision, dryRun, cursor, limit, within: '2s' })
  if (dryRun) return { ...(await step()), countedAt: (countedAt ?? startedAt).toISOString() }
  const since = cursor === undefined ? undefined : countedAt
  const subject = await subjectOf(context.mill, jobs)
  // These two are recorded in their own commit, a removal with the kind of its filter.
  const response = await (what === 'remove-jobs' || what === 'acknowledge-jobs'
    ? step(
        isIds(jobs) || subject.kind === undefined
          ? jobs
          : { ...jobs, kind: jobs.kind ?? subject.kind },
      )
    : context.mill.decisions.record({ what, after, ...subject, ...decision, since }, () => step()))
  if (countedAt === undefined) return response
  return {
    ...response,
    changedAfter: new Date(startedAt.getTime() - 1).toISOString(),
    changedBefore: new Date(clock.now() + 1).toISOString(),
  }
}

export function isIds(jobs: Selection): jobs is readonly string[] {
  return Array.isArray(jobs)
}

const LIVE_STATES: readonly JobState[] = ['pending', 'running']

/** The part of a selection that is in these states. */
export function inStates(jobs: Selection, states: readonly JobState[] = LIVE_STATES): JobFilter {
  const filter: JobFilter = isIds(jobs) ? { id: jobs } : jobs
  const selected = new Set([filter.state ?? states].flat())
  return { ...filter, state: states.filter((state) => selected.has(state)) }
}

/** Leaves out the jobs that a count at this time could not have seen. */
function asCounted(filter: JobFilter, countedAt: Date, isOfEnded: boolean): JobFilter {
  const before = (time: JobFilter['createdBefore']): Date =>
    new Date(Math.min(time ? epochMsOf(time) : Infinity, countedAt.getTime() + 1))
  const hasEnded = isOfEnded || String(inStates(filter).state) === ''
  return {
    ...filter,
    createdBefore: before(filter.createdBefore),
    ...(hasEnded && { finishedBefore: before(filter.finishedBefore) }),
  }
}

/** What the audit log says about the jobs. Other fields of a filter may contain personal data. */
async function subjectOf(
  mill: Mill,
  jobs: Selection,
): Promise<Pick<JobDecision, 'kind' | 'jobId'>> {
  const { id, kind }: JobFilter = isIds(jobs) ? { id: jobs } : jobs
  return { kind: onlyName(kind) ?? (await commonKind(mill, id)), jobId: onlyName(id) }
}

const MAX_IDS_FOR_KIND = 1_000

async function commonKind(mill: Mill, id: JobFilter['id']): Promise<string | undefined> {
  if (id === undefined || [id].flat().length > MAX_IDS_FOR_KIND) return undefined
  const { items } = await mill.jobs.list({ id }, { bodies: false, limit: MAX_IDS_FOR_KIND }).page()
  return onlyName([...new Set(items.map(({ kind }) => kind))])
}

function onlyName(names: unknown): string | undefined {
  const [first, ...others] = [names].flat()
  return typeof first === 'string' && others.length === 0 ? first : undefined
}

/** The jobs to change: those with these ids, or all that match the filter. */
async function selectJobs(call: Call, context: RouteContext): Promise<Selection> {
  const { parameters } = call
  const ids = parameters.strings('ids')
  const fields = parameters.nested('filter')
  if ((ids === undefined) === (fields === undefined)) {
    throw new InvalidOptionError('ids', ids, 'pass either ids or filter.')
  }
  if (fields === undefined) return ids ?? []
  fields.only(...FILTER_FIELDS, ...BODY_ONLY_FIELDS)
  checkRestricts(parameters.object('filter') ?? {})
  return parseJobFilter({ ...call, parameters: fields }, context)
}

/** The library checks this too, but would take the bounds of `countedAt` for a restriction. */
function checkRestricts(filter: Readonly<Record<string, unknown>>): void {
  const fields = Object.entries(filter)
  if (fields.length === 0) {
    throw new InvalidOptionError(
      'filter',
      filter,
      'it matches every job. Add a restriction, such as a state or a kind.',
    )
  }
  for (const [name, value] of fields) {
    const isBlank = typeof value === 'string' && value.trim() === '' && SEARCH_FIELDS.has(name)
    if (value !== null && !isBlank) continue
    throw new InvalidOptionError(
      name,
      value,
      `${isBlank ? 'it is blank, so ' : ''}it would match every job. Pass a value, or leave it out.`,
    )
  }
}

const SEARCH_FIELDS: ReadonlySet<string> = new Set(['text', 'search'])

export function priorityOf(parameters: Parameters): Priority | undefined {
  const priority = parameters.integer('priority', 9)
  return PRIORITIES.find((each) => each === priority)
}

const PRIORITIES: readonly Priority[] = [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]
