import type { QueueChange } from '../../core/contracts/queue-changes.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { GroupDecisionOptions, Mill, QueueRecord } from '../../index.ts'
import { readBacklog } from '../../metrics/drain-times.ts'
import type {
  BacklogResponse,
  DecisionsResponse,
  NextJobsResponse,
  PauseResponse,
  QueueChangeResponse,
  QueueResponse,
  QueueStateResponse,
  QueuesResponse,
} from '../api-types/queues.ts'
import { ConflictError } from '../http-error.ts'
import { queueLimitsText } from '../limits-text.ts'
import { ifPermitted } from '../published-kind.ts'
import { decisionFromRequest, cachedRoute, changeRoute, fixedRoute } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { checkNameFilter, readAuditPage } from './decisions-routes.ts'
import { timeOrNull } from './job-response.ts'
import { readKindStats } from './kind-stats.ts'
import { readKnownNames } from './known-names.ts'
import { toLimitStatusResponse } from './limits-response.ts'
import { toJobRows } from './job-rows.ts'
import { requireJob } from './job-kind.ts'
import { queueGroupField } from './visible-group.ts'

const MAX_NEXT_JOBS = 200
const MAX_DECISIONS = 10
const TARGET_FIELDS = ['queue', 'group', 'groupOf', 'why', 'seen']
const SEEN_FIELDS = ['pausedSince', 'heldUntil', 'limits', 'limitsWhy', 'defaults'] as const

export const queuesRoutes: Routes = {
  'GET queues': fixedRoute({ key: 'queues' }, (_call, context) => readQueues(context)),
  'GET queues/next': cachedRoute(
    ['queue', 'limit'],
    async ({ parameters, seesPayloads }, context) => {
      const { cache, mill } = context
      const queue = parameters.required('queue')
      const limit = parameters.integer('limit', MAX_NEXT_JOBS) ?? 50
      const key = JSON.stringify(['next', queue, limit])
      return cache.get({ key }, async (): Promise<Omit<NextJobsResponse, 'at' | 'refresh'>> => {
        const jobs = await mill.queues.next(queue, { limit })
        return { jobs: await toJobRows(jobs, seesPayloads, context) }
      })
    },
  ),
  'GET queues/backlog': cachedRoute(['queue'], async ({ parameters }, context) => {
    const { cache, statsCache, mill } = context
    const queue = parameters.required('queue')
    const key = JSON.stringify(['backlog', queue])
    return cache.get({ key }, async (): Promise<Pick<BacklogResponse, 'backlog'>> => {
      const backlog = await readBacklog(mill, queue, await statsCache.stats.get())
      return {
        backlog: backlog && {
          due: backlog.due,
          limit: backlog.limit.type,
          ...(await queueGroupField(backlog.limit, queue, context)),
          drainsAt: timeOrNull(backlog.drainsAt),
        },
      }
    })
  }),
  'GET queues/decisions': cachedRoute(['queue'], async ({ parameters }, context) => {
    const queue = parameters.required('queue')
    await checkNameFilter(queue, context)
    const key = JSON.stringify(['decisions', queue])
    return context.cache.get({ key }, () => readDecisions(queue, context))
  }),
  'GET queues/exists': cachedRoute(['queue'], async ({ parameters }, context) => {
    const queue = parameters.required('queue')
    const key = JSON.stringify(['exists', queue])
    return context.cache.get({ key }, async () => ({ exists: await queueExists(queue, context) }))
  }),
  'POST queues/pause': changeRoute(TARGET_FIELDS, (call, context) =>
    changeQueue(call, context, { type: 'pause' }),
  ),
  'POST queues/resume': changeRoute([...TARGET_FIELDS, 'keepHold'], (call, context) =>
    changeQueue(call, context, { type: 'resume', keepHold: call.parameters.boolean('keepHold') }),
  ),
  'POST queues/limit': changeRoute([...TARGET_FIELDS, 'limits'], async (call, context) => {
    const limits = call.parameters.object('limits')
    if (limits === undefined)
      throw new InvalidOptionError(
        'limits',
        limits,
        'it is required. To remove the override, pass {}.',
      )
    return changeQueue(call, context, { type: 'limit', limits })
  }),
  'POST queues/defaults': changeRoute(['queue', 'why', 'seen', 'defaults'], (call, context) =>
    changeQueue(call, context, { type: 'set', defaults: call.parameters.object('defaults') ?? {} }),
  ),
}

/** No index finds the completed jobs of a queue, so they are searched last, and only briefly. */
async function queueExists(queue: string, context: RouteContext): Promise<boolean> {
  const { mill } = context
  if ((await readKnownNames(context)).queues.includes(queue)) return true
  if ((await mill.jobs.totals()).some((each) => each.queue === queue)) return true
  const published = (await ifPermitted(mill.kinds.list())) ?? []
  if (published.some(({ options }) => options.queue === queue)) return true
  // The totals lack the jobs of the last seconds.
  const { items } = await mill.jobs.list({ queue }, { limit: 1, within: '500ms' }).page()
  return items.length > 0
}

async function changeQueue(
  call: Call,
  { mill, clientContext }: RouteContext,
  change: QueueChange,
): Promise<QueueChangeResponse> {
  const { parameters } = call
  const queue = parameters.required('queue')
  parameters.nested('seen')?.only(...SEEN_FIELDS)
  const seen = parameters.object('seen') ?? {}
  const options = { ...(await groupDecision(call, mill)), seen }
  const { outcome, before, after } = await clientContext.changeQueue(queue, change, options)
  if (outcome !== 'conflict') return { changed: outcome === 'changed', before, after }
  const facts = SEEN_FIELDS.filter((name) => name in seen).map((name) => STATE_TEXTS[name](before))
  // The viewer may not know the name of the group.
  const subject = options.group === undefined ? `the queue ${queue}` : 'the group'
  throw changedMeanwhile(subject, facts, before)
}

export function changedMeanwhile(
  subject: string,
  facts: readonly string[],
  current: object,
): ConflictError {
  return new ConflictError(
    `Nothing was done, because ${subject} has changed in the meantime. Now ${facts.join(', and ')}.`,
    current,
  )
}

export function pauseText({ pausedSince, pausedBy, pausedWhy }: PauseResponse): string {
  if (pausedSince === null) return 'it is not paused'
  const by = pausedBy === null ? '' : ` by ${pausedBy}`
  return `it is paused${by} since ${pausedSince}${pausedWhy === null ? '' : `: “${pausedWhy}”`}`
}

const STATE_TEXTS: Readonly<
  Record<(typeof SEEN_FIELDS)[number], (state: QueueStateResponse) => string>
> = {
  pausedSince: pauseText,
  heldUntil: ({ heldUntil }) =>
    heldUntil === null ? 'it is not on hold' : `it is on hold until ${heldUntil}`,
  limits: ({ limits }) => `its override is: ${queueLimitsText(limits)}`,
  limitsWhy: ({ limitsWhy }) =>
    limitsWhy === null ? 'it has no reason' : `its reason is “${limitsWhy}”`,
  defaults: ({ defaults }) => `its defaults are ${JSON.stringify(defaults)}`,
}

/** Who makes a change and why, and the group if it applies to only one. */
async function groupDecision(call: Call, mill: Mill): Promise<GroupDecisionOptions> {
  const { parameters } = call
  // Otherwise a missing tenant id would pause or limit all tenants.
  for (const name of ['group', 'groupOf'].filter((each) => parameters.isNull(each))) {
    throw new InvalidOptionError(
      name,
      null,
      'it would apply to the whole queue. Pass a string, or leave it out.',
    )
  }
  const decision = decisionFromRequest(call)
  const group = parameters.string('group')
  const id = parameters.string('groupOf')
  if (id === undefined) return group === undefined ? decision : { ...decision, group }
  if (group !== undefined)
    throw new InvalidOptionError('groupOf', id, 'pass either group or groupOf.')
  const job = await requireJob(mill, id)
  if (job.group === undefined || job.queue !== parameters.required('queue'))
    throw new InvalidOptionError(
      'groupOf',
      id,
      'pass the id of a job that has a group in this queue.',
    )
  return { ...decision, group: job.group }
}

async function readDecisions(
  queue: string,
  context: RouteContext,
): Promise<Omit<DecisionsResponse, 'at' | 'refresh'>> {
  const { items } = await readAuditPage({ name: queue, limit: MAX_DECISIONS }, context)
  return {
    // A schedule, lock or outbox may have the same name.
    decisions: items.flatMap(({ at, what, detail, before, after, by, why, ...decision }) =>
      what === 'pause-queue' || what === 'resume-queue' || what === 'set-queue'
        ? {
            at,
            what,
            ...(detail && { detail }),
            ...(decision.isDeclared && { isDeclared: true }),
            ...(before && after && { before, after }),
            ...(decision.group !== undefined && { group: decision.group }),
            by,
            why,
          }
        : [],
    ),
  }
}

async function readQueues({
  mill,
  statsCache,
}: RouteContext): Promise<Omit<QueuesResponse, 'refresh' | 'at'> & { readonly at: Date }> {
  const { at } = await statsCache.stats.get()
  const queues = await mill.queues.list()
  return {
    at,
    queues: queues.map((each) => toQueueResponse(each)),
    kinds: await readKindStats(statsCache),
  }
}

function toQueueResponse(record: QueueRecord): QueueResponse {
  const { queue, pausedSince, pausedBy, pausedWhy, defaults, limits } = record
  return {
    queue,
    pausedSince: timeOrNull(pausedSince),
    pausedBy,
    pausedWhy,
    defaults,
    ...(limits && { limits: toLimitStatusResponse(limits) }),
  }
}
