import type { QueueRecord } from '../../index.ts'
import type { NextJobsResponse, QueueResponse, QueuesResponse } from '../api-types/operations.ts'
import { decisionFromRequest } from '../route.ts'
import type { RouteContext, Routes } from '../route.ts'
import { toJobResponse, timeOrNull } from './job-response.ts'
import { readKindStats } from './kind-stats.ts'

const MAX_NEXT_JOBS = 200

export const queuesRoutes: Routes = {
  'GET queues': {
    type: 'cached',
    async handle({ parameters }, context) {
      parameters.only()
      return context.cache.get({ key: 'queues' }, () => readQueues(context))
    },
  },
  'GET queues/next': {
    type: 'cached',
    async handle({ parameters }, { cache, mill, redaction }) {
      parameters.only('queue', 'limit')
      const queue = parameters.required('queue')
      const limit = parameters.integer('limit', MAX_NEXT_JOBS) ?? 50
      const key = JSON.stringify(['next', queue, limit])
      return cache.get({ key }, async (): Promise<Omit<NextJobsResponse, 'at' | 'refresh'>> => {
        const jobs = await mill.queues.next(queue, { limit })
        return { jobs: jobs.map((job) => toJobResponse(job, redaction)) }
      })
    },
  },
  'POST queues/pause': {
    type: 'change',
    async handle(call, { mill }) {
      const { parameters } = call
      parameters.only('queue', 'why')
      await mill.queues.pause(parameters.required('queue'), decisionFromRequest(call))
      return {}
    },
  },
  'POST queues/resume': {
    type: 'change',
    async handle(call, { mill }) {
      const { parameters } = call
      parameters.only('queue', 'why')
      await mill.queues.resume(parameters.required('queue'), decisionFromRequest(call))
      return {}
    },
  },
  'POST queues/defaults': {
    type: 'change',
    async handle(call, { mill }) {
      const { parameters } = call
      parameters.only('queue', 'why', 'defaults')
      const defaults = parameters.object('defaults') ?? {}
      await mill.queues.set(parameters.required('queue'), defaults, decisionFromRequest(call))
      return {}
    },
  },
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

function toQueueResponse({ paused: _paused, pausedSince, ...others }: QueueRecord): QueueResponse {
  return { ...others, pausedSince: timeOrNull(pausedSince) }
}
