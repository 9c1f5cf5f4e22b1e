import { storedOptionsOf } from '../../core/contracts/stored-options.ts'
import { createId } from '../../core/id.ts'
import { MAX_COUNT } from '../../core/limit-bounds.ts'
import { checkName } from '../../core/names.ts'
import { checkDuration, parseDurationText } from '../../core/time/duration.ts'
import type { Duration } from '../../core/time/duration.ts'
import { InvalidOptionError } from '../../errors.ts'
import { defineJob, JsonText, typed } from '../../index.ts'
import type { EnqueueOptions, EnqueueResult, JobKind, JobSummary, KindRecord } from '../../index.ts'
import type { EnqueueResponse, KindOptionsResponse, KindsResponse } from '../api-types/actions.ts'
import { ifPermitted, omittedOptions, sendMessage, unpublishedWarnings } from '../published-kind.ts'
import {
  checkMayUseKeys,
  chosenId,
  decisionFromRequest,
  changeRoute,
  readRoute,
  fixedRoute,
} from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { priorityOf } from './job-selection.ts'
import { toDeclarationResponse } from './kinds-routes.ts'
import { hasLiveWorker, readKnownNames } from './known-names.ts'
import { explainInputErrors } from './input-errors.ts'

export const enqueueRoutes: Routes = {
  'GET kinds': fixedRoute(
    { key: 'kinds', minTtlMs: 10_000 },
    (_call, context): Promise<Omit<KindsResponse, 'at' | 'refresh'>> => readKnownNames(context),
  ),
  'GET kinds/options': readRoute(
    ['kind'],
    async ({ parameters }, context): Promise<KindOptionsResponse> => {
      const kind = checkName('kind', parameters.required('kind'))
      const isDefined = context.settings.kinds.has(kind)
      const job = isDefined ? undefined : await findNewestJob(kind, context)
      const record = isDefined ? null : await ifPermitted(context.mill.kinds.get(kind))
      return {
        isDefined,
        ...(record !== null && {
          declared: toDeclarationResponse(record, kind, context.redaction),
        }),
        like:
          job === undefined
            ? null
            : { id: job.id, queue: job.queue, priority: job.priority, hasGroup: 'group' in job },
        hasWorker: await hasLiveWorker(kind, context),
        newId: createId(context.clientContext.clock.now()),
      }
    },
  ),
  'POST jobs/enqueue': changeRoute(
    ['kind', 'input', 'id', 'queue', 'group', 'cost', 'priority', 'delay', 'dedupKey', 'why'],
    enqueue,
  ),
}

async function enqueue(call: Call, context: RouteContext): Promise<EnqueueResponse> {
  const { mill, clientContext } = context
  const { parameters } = call
  checkMayUseKeys(call)
  const name = checkName('kind', parameters.required('kind'))
  const text = parameters.string('input')
  const input = text === undefined ? undefined : new JsonText(text)
  const delay = parameters.string('delay')
  const id = chosenId(call, 'id') ?? createId(clientContext.clock.now())
  const options = {
    id,
    queue: parameters.string('queue'),
    group: parameters.string('group'),
    cost: parameters.integer('cost', MAX_COUNT, 1),
    priority: priorityOf(parameters),
    dedup: parameters.string('dedupKey'),
    delay: delay === undefined ? undefined : parseDelay(delay.trim()),
  }
  const decision = { kind: name, jobId: id, ...decisionFromRequest(call) }
  const { write, warnings } = await planEnqueue({ name, input, options }, context)
  const { result } = await mill.decisions.record(
    { what: 'enqueue-jobs', ...decision },
    async () => {
      const result = await explainInputErrors(write, { kind: name }, context)
      return { result, applied: result.outcome === 'kept' ? 0 : 1 }
    },
  )
  return { id: result.id, outcome: result.outcome, ...(warnings.length > 0 && { warnings }) }
}

/** The library's message would recommend a number of milliseconds, which a form cannot send. */
function parseDelay(text: string): Duration {
  if (parseDurationText(text) !== undefined)
    return `${checkDuration('delay', text, { zero: true })}ms`
  throw new InvalidOptionError(
    'delay',
    text,
    'write a number and a unit, such as 30s, 5m, 2h or 1d.',
  )
}

interface NewJob {
  readonly name: string
  readonly input: unknown
  readonly options: EnqueueOptions
}

interface EnqueuePlan {
  readonly write: () => Promise<EnqueueResult>
  readonly warnings: readonly string[]
}

async function planEnqueue(job: NewJob, context: RouteContext): Promise<EnqueuePlan> {
  const { name, input, options } = job
  const { mill, settings } = context
  const defined = settings.kinds.get(name)
  const record = defined === undefined ? await ifPermitted(mill.kinds.get(name)) : null
  if (record === null) {
    const kind = defined ?? (await kindOfNewestJob(name, context))
    const warnings = defined === undefined ? await unpublishedWarnings(mill, name) : []
    return { write: () => mill.enqueue(kind, input, options), warnings }
  }
  const omitted = omittedOptions(record, options)
  const hasKey = (options.dedup ?? record.dedup?.key) !== undefined
  if (hasKey && record.dedup?.scope === 'record' && omitted.includes('keep')) {
    const fix = `kind "${name}" computes how long its keys last with a function, which the dashboard cannot call. ${LIST_THE_KIND}`
    throw new InvalidOptionError('keep', undefined, fix)
  }
  const uncalled = [...omitted, ...(record.merge === 'function' && hasKey ? ['merge'] : [])]
  const warning = `Kind "${name}" computes these options with functions that the dashboard could not call: ${uncalled.join(', ')}.`
  const warnings = uncalled.length === 0 ? [] : [warning]
  if (record.outbox !== null && !omitted.includes('dedup'))
    return { write: () => sendMessage(mill, record, job), warnings }
  if (record.outbox !== null)
    warnings.push('The message gets its key and its position when a worker claims it.')
  // The function may be what keeps the job from running twice.
  const isOnce = record.outbox === null && omitted.includes('retry')
  if (isOnce) warnings.push('The job runs at most once.')
  // The workers of such a kind may not serve the default queue.
  const newest = omitted.includes('queue') ? await findNewestJob(name, context) : undefined
  if (newest !== undefined)
    warnings.push(`The job is in queue "${newest.queue}", like the newest job.`)
  // A request with a key never changes the job that has it.
  const key = typeof options.dedup === 'string' && replacesInput(record) ? options.dedup : undefined
  if (key !== undefined && record.dedup !== null)
    warnings.push(
      `Unlike the dedup rule of "${name}", this request does not replace or postpone a waiting job. ${LIST_THE_KIND}`,
    )
  const keeps = key !== undefined || record.merge === 'function'
  const kind = await storedOptionsOf<JobKind>(mill).constantKind(name, keeps ? 'keep' : undefined)
  const debounceScope = record.dedup?.scope === 'live' ? 'live' : 'pending'
  const overrides = {
    ...(newest !== undefined && { queue: newest.queue }),
    ...(isOnce && { retry: { failures: 1, crashes: 1 } }),
    ...(key !== undefined && {
      dedup: {
        key,
        // Otherwise the kind's scope applies, or the rule for a key without one.
        scope: record.dedup?.debounce === undefined ? undefined : debounceScope,
        due: 'earlier',
      } as const,
    }),
  }
  return { write: () => mill.enqueue(kind, input, { ...options, ...overrides }), warnings }
}

const LIST_THE_KIND =
  'To apply the whole definition, list the kind in the option kinds of the dashboard.'

function replacesInput({ dedup, merge }: KindRecord): boolean {
  if (dedup?.debounce !== undefined) return true
  return merge === 'replace' && dedup?.throttle === undefined && dedup?.scope !== 'record'
}

async function kindOfNewestJob(name: string, context: RouteContext): Promise<JobKind> {
  const job = await findNewestJob(name, context)
  return job === undefined
    ? defineJob(name, { input: typed<unknown>(), merge: 'keep' })
    : context.mill.jobs.kindOf(job.id)
}

async function findNewestJob(
  kind: string,
  { mill }: RouteContext,
): Promise<JobSummary | undefined> {
  const { items } = await mill.jobs.list({ kind }, { bodies: false, limit: 1, within: '1s' }).page()
  return items[0]
}
