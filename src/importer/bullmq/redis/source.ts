import { TOO_LARGE } from '../../source.ts'
import type { Batch, Source, SourceOptions } from '../../source.ts'
import type { Target } from '../../target.ts'
import { jobOf, scheduleOf } from '../mapping.ts'
import type { Redis } from './connection.ts'
import { createHolds } from './holds.ts'
import { findQueues, inBatches } from './queues.ts'
import type { OldQueue, QueueOptions } from './queues.ts'
import { readQueue } from './read-scripts.ts'
import type { StoredJob } from './read-scripts.ts'
import { isNextJob, jobRowOf } from './rows.ts'
import { readSchedulers } from './schedulers.ts'

interface Options extends SourceOptions, QueueOptions {
  readonly timezone: string | undefined
}

export async function openBullmqOnRedis(
  redis: Redis,
  target: Target,
  options: Options,
): Promise<Source> {
  const { maxPayload, ignored, timezone } = options
  const { queues, warnings } = await findQueues(redis, options)
  const holds = createHolds(target, { maxPayload, releasesUnknown: ignored.includes('held') })
  const recoveries: string[] = []
  for (const queue of queues) recoveries.push(...(await holds.recover(queue)))
  const queueByName = new Map(queues.map((queue) => [queue.name, queue]))
  // The jobs of the current batch, as they were read.
  let read: readonly StoredJob[] = []

  function queueOf(batch: Batch): OldQueue {
    const queue = queueByName.get(batch.queue)
    if (queue === undefined) throw new Error(`the queue "${batch.queue}" was not listed`)
    return queue
  }

  function obstacleOf(job: StoredJob | undefined): { readonly obstacle?: string } {
    const isTooLarge = job !== undefined && job.data === undefined
    const obstacle = holds.obstacleOf(job) ?? (isTooLarge ? TOO_LARGE : undefined)
    return obstacle === undefined ? {} : { obstacle }
  }

  return {
    warnings: [...recoveries, ...warnings],
    transaction: holds.transaction,
    mayMissJobs: true,
    async listJobs() {
      const batches: Batch[] = []
      for (const queue of queues)
        for (const ids of inBatches(await queue.listIds()))
          batches.push({ queue: queue.name, ids: JSON.stringify(ids) })
      return batches
    },
    // Nothing is locked. `removeJobs` detects a change instead.
    lockJobs: (_, batch) => Promise.resolve(idsOf(batch).map((id) => ({ id }))),
    async readJobs(_, batch) {
      const queue = queueOf(batch)
      const [settings] = await queue.run(readQueue, queue.name)
      read = (await queue.readJobs(idsOf(batch))).filter((job) => !isNextJob(job))
      return read.map((job) => ({
        ...jobOf(jobRowOf(queue.name, job), settings),
        isIdAmbiguous: true,
        ...obstacleOf(job),
      }))
    },
    removeJobs(_, batch) {
      const ids = new Set(idsOf(batch))
      const jobs = read.filter(({ id }) => ids.has(id))
      return holds.hold(queueOf(batch), jobs)
    },
    async readSchedules() {
      const schedules = []
      for (const queue of queues) {
        const [settings] = await queue.run(readQueue, queue.name)
        for (const { row, isUnnamed, nextJob } of await readSchedulers(queue)) {
          schedules.push({
            ...scheduleOf(row, settings, timezone),
            isUnnamed,
            ...obstacleOf(nextJob),
            remove: () => holds.hold(queue, nextJob === undefined ? [] : [nextJob]),
          })
        }
      }
      return schedules
    },
  }
}

function idsOf({ ids }: Batch): readonly string[] {
  return JSON.parse(ids)
}
