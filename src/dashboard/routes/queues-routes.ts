import { InvalidOptionError } from '../../errors.ts'
import type { GroupDecisionOptions, Mill, QueueRecord } from '../../index.ts'
import type {
  BacklogResponse,
  DecisionsResponse,
  NextJobsResponse,
  QueueResponse,
  QueuesResponse,
} from '../api-types/operations.ts'
import { decisionFromRequest, cachedRoute, changeRoute, fixedRoute } from '../route.ts'
import type { Call, RouteContext, Routes } from '../route.ts'
import { groupField, timeOrNull } from './job-response.ts'
import { readKindStats } from './kind-stats.ts'
import { toLimitStatusResponse } from './limits-response.ts'
import { toJobRows } from './job-rows.ts'
import { requireJob } from './job-kind.ts'

const MAX_NEXT_JOBS = 200
const MAX_DECISIONS = 10
const TARGET_FIELDS = ['queue', 'group', 'groupOf', 'why']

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
  'GET queues/backlog': cachedRoute(
    ['queue'],
    async ({ parameters, seesPayloads }, { cache, mill }) => {
      const queue = parameters.required('queue')
      const key = JSON.stringify(['backlog', queue])
      return cache.get({ key }, async (): Promise<Pick<BacklogResponse, 'backlog'>> => {
        const backlog = await mill.queues.backlog(queue)
        return {
          backlog: backlog && {
            due: backlog.due,
            limit: backlog.limit.type,
            ...groupField(backlog.limit, seesPayloads),
            drainsAt: timeOrNull(backlog.drainsAt),
          },
        }
      })
    },
  ),
  'GET queues/decisions': cachedRoute(
    ['queue'],
    async ({ parameters, seesPayloads }, { cache, mill }) => {
      const queue = parameters.required('queue')
      const key = JSON.stringify(['decisions', queue])
      return cache.get({ key }, () => readDecisions(mill, queue, seesPayloads))
    },
  ),
  'POST queues/pause': changeRoute(TARGET_FIELDS, async (call, { mill }) => {
    const { parameters } = call
    await mill.queues.pause(parameters.required('queue'), await groupDecision(call, mill))
    return {}
  }),
  'POST queues/resume': changeRoute([...TARGET_FIELDS, 'keepHold'], async (call, { mill }) => {
    const { parameters } = call
    const keepHold = parameters.boolean('keepHold')
    await mill.queues.resume(parameters.required('queue'), {
      ...(await groupDecision(call, mill)),
      keepHold,
    })
    return {}
  }),
  'POST queues/limit': changeRoute([...TARGET_FIELDS, 'limits'], async (call, { mill }) => {
    const { parameters } = call
    const limits = parameters.object('limits')
    if (limits === undefined)
      throw new InvalidOptionError(
        'limits',
        limits,
        'it is required. To remove the override, pass {}.',
      )
    await mill.queues.limit(parameters.required('queue'), limits, await groupDecision(call, mill))
    return {}
  }),
  'POST queues/defaults': changeRoute(['queue', 'why', 'defaults'], async (call, { mill }) => {
    const { parameters } = call
    const defaults = parameters.object('defaults') ?? {}
    await mill.queues.set(parameters.required('queue'), defaults, decisionFromRequest(call))
    return {}
  }),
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
  mill: Mill,
  queue: string,
  seesPayloads: boolean,
): Promise<Omit<DecisionsResponse, 'at' | 'refresh'>> {
  const { items } = await mill.decisions.list({ name: queue, limit: MAX_DECISIONS }).page()
  return {
    // A schedule, lock or outbox may have the same name.
    decisions: items.flatMap(({ at, what, detail, by, why, ...decision }) =>
      what === 'pause-queue' || what === 'resume-queue' || what === 'set-queue'
        ? {
            at: at.toISOString(),
            what,
            ...(detail && { detail }),
            ...groupField(decision, seesPayloads),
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
