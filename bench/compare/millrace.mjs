// Millrace as a contender, over the built package.
import { defineJob, open as openMill, typed } from 'millrace'
import { inBatches } from '../peers/in-batches.mjs'

// In two calls at once, as for the others. Larger calls are not faster.
const BATCH = 2_500
// Jobs are prefetched. More of them only make the pipeline uneven.
const BEST_CONCURRENCY = 100

/** By mode: the options of the worker and of the kind. */
const MODES = {
  best: { worker: { concurrency: BEST_CONCURRENCY } },
  lean: { worker: { concurrency: BEST_CONCURRENCY }, kind: { keep: { completed: 0 } } },
  defaults: {},
  prompt: {},
  // The worker has its own client, as in another process: it is notified of jobs, and claims them.
  apart: { isApart: true },
}

export async function open({ url, mode }) {
  const { worker: workerOptions = {}, kind: kindOptions = {}, isApart = false } = MODES[mode]
  const noop = defineJob('noop', { input: typed(), ...kindOptions })
  const mill = await openMill(url, { migrate: 'auto' })
  const ofWorker = isApart ? await openMill(url) : mill
  return {
    enqueue: (data) => mill.enqueue(noop, data),
    enqueueMany: (list) => inBatches(list, BATCH, (some) => mill.enqueueMany(noop, some)),
    async work(onJob) {
      const worker = ofWorker.worker(workerOptions).handle(noop, (data) => onJob(data))
      await worker.start()
      return () => worker.stop()
    },
    close: () => Promise.all([mill.close(), isApart ? ofWorker.close() : null]),
  }
}
