import type { WorkerRecord } from '../../index.ts'
import type { WorkerAnswer } from '../api-types/operations.ts'
import type { Routes } from '../route.ts'
import type { Redaction } from '../secrets/redaction.ts'
import { jobAnswer, timeOrNull } from './job-answer.ts'

export const workersRoutes: Routes = {
  'GET workers': {
    does: 'look',
    async answer({ parameters }, { looks, numbers, redaction }) {
      parameters.only()
      return looks.look({ key: 'workers' }, async () => {
        const workers = await numbers.workers.get()
        return { workers: workers.map((each) => workerAnswer(each, redaction)) }
      })
    },
  },
}

function workerAnswer(worker: WorkerRecord, redaction: Redaction): WorkerAnswer {
  const { id, startedAt, seenAt, isAlive, concurrency, busy, queues, kinds, running } = worker
  const { lastStall } = worker
  return {
    worker: id,
    startedAt: startedAt.toISOString(),
    seenAt: seenAt.toISOString(),
    isAlive,
    concurrency,
    busy,
    queues,
    kinds,
    ...(lastStall && { lastStall: { ...lastStall, at: lastStall.at.toISOString() } }),
    running: running.map((job) => ({
      ...jobAnswer(job, redaction),
      leaseEndsAt: job.leaseEndsAt.toISOString(),
      cancelRequestedAt: timeOrNull(job.cancelRequestedAt),
    })),
  }
}
