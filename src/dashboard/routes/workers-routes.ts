import type { WorkerRecord } from '../../index.ts'
import type { WorkerResponse } from '../api-types/queues.ts'
import type { Routes } from '../route.ts'
import { toJobResponse, timeOrNull } from './job-response.ts'
import { filterWorkers, WORKER_STATUSES } from '../worker-filter.ts'
import { cachedRoute } from '../route.ts'
import type { Redaction } from '../secrets/redaction.ts'

export const workersRoutes: Routes = {
  'GET workers': cachedRoute(
    ['text', 'queue', 'kind', 'status'],
    async ({ parameters }, { cache, statsCache, redaction }) => {
      const filter = {
        text: parameters.string('text'),
        queue: parameters.string('queue'),
        kind: parameters.string('kind'),
        status: parameters.oneOf('status', WORKER_STATUSES),
      }
      return cache.get({ key: JSON.stringify(['workers', filter]) }, async () => {
        const workers = await statsCache.workers.get()
        return {
          workers: filterWorkers(
            workers.map((each) => toWorkerResponse(each, redaction)),
            filter,
          ),
        }
      })
    },
  ),
}

function toWorkerResponse(worker: WorkerRecord, redaction: Redaction): WorkerResponse {
  const { id, startedAt, seenAt, isAlive, concurrency, busy, queues, kinds, running } = worker
  const { lastStall } = worker
  return {
    worker: id,
    startedAt: startedAt.toISOString(),
    seenAt: seenAt.toISOString(),
    isAlive,
    ...(worker.isUnresponsive && { isUnresponsive: true }),
    ...(worker.isStopped && { isStopped: true }),
    concurrency,
    busy,
    queues,
    kinds,
    ...(lastStall && { lastStall: { ...lastStall, at: lastStall.at.toISOString() } }),
    running: running.map((job) => ({
      ...toJobResponse(job, redaction),
      leaseEndsAt: job.leaseEndsAt.toISOString(),
      cancelRequestedAt: timeOrNull(job.cancelRequestedAt),
    })),
  }
}
