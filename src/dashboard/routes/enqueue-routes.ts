import { createId, isId } from '../../core/id.ts'
import { checkName } from '../../core/names.ts'
import { InvalidOptionError } from '../../errors.ts'
import { defineJob, duration, JsonText, typed } from '../../index.ts'
import type { JobKind, JobSummary } from '../../index.ts'
import type { EnqueueResponse, KindOptionsResponse, KindsResponse } from '../api-types/actions.ts'
import { HttpError } from '../http-error.ts'
import { decisionFromRequest } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { priorityOf } from './job-selection.ts'
import { hasLiveWorker, readKnownNames } from './known-names.ts'

export const enqueueRoutes: Routes = {
  'GET kinds': {
    type: 'cached',
    async handle({ parameters }, context) {
      parameters.only()
      return context.cache.get(
        { key: 'kinds', minTtlMs: 10_000 },
        async (): Promise<Omit<KindsResponse, 'at' | 'refresh'>> => readKnownNames(context),
      )
    },
  },
  'GET kinds/options': {
    type: 'read',
    async handle({ parameters }, context): Promise<KindOptionsResponse> {
      parameters.only('kind')
      const kind = checkName('kind', parameters.required('kind'))
      const isDefined = context.settings.kinds.has(kind)
      const job = isDefined ? undefined : await findNewestJob(kind, context)
      return {
        isDefined,
        like:
          job === undefined
            ? null
            : { id: job.id, queue: job.queue, priority: job.priority, hasGroup: 'group' in job },
        hasWorker: await hasLiveWorker(kind, context),
        newId: createId(context.clientContext.clock.now()),
      }
    },
  },
  'POST jobs/enqueue': { type: 'change', handle: enqueue },
}

async function enqueue(call: Call, context: RouteContext): Promise<EnqueueResponse> {
  const { mill, clientContext } = context
  const { parameters } = call
  parameters.only('kind', 'input', 'id', 'queue', 'group', 'priority', 'delay', 'dedupKey', 'why')
  // The outcome would reveal whether a job has this key.
  if (!call.seesPayloads && (parameters.has('dedupKey') || parameters.has('group'))) {
    throw new HttpError(403, 'NO_PAYLOADS', 'You may not use keys and groups.')
  }
  const name = checkName('kind', parameters.required('kind'))
  const text = parameters.string('input')
  const input = text === undefined ? undefined : new JsonText(text)
  const delay = parameters.string('delay')
  const id = parameters.string('id') ?? createId(clientContext.clock.now())
  if (!isId(id)) throw new InvalidOptionError('id', id, 'pass a ULID, or leave it out.')
  const options = {
    id,
    queue: parameters.string('queue'),
    group: parameters.string('group'),
    priority: priorityOf(parameters),
    dedup: parameters.string('dedupKey'),
    delay: delay === undefined ? undefined : duration(delay),
  }
  const decision = { kind: name, jobId: id, ...decisionFromRequest(call) }
  const kind = await resolveKind(name, context)
  const { result } = await mill.decisions.record(
    { what: 'enqueue-jobs', ...decision },
    async () => {
      const result = await mill.enqueue(kind, input, options)
      return { result, applied: result.outcome === 'kept' ? 0 : 1 }
    },
  )
  return { id: result.id, outcome: result.outcome }
}

async function resolveKind(name: string, context: RouteContext): Promise<JobKind> {
  const defined = context.settings.kinds.get(name)
  if (defined !== undefined) return defined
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
