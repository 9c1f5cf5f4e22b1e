// Millrace as a contender, over the built package.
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

export async function open({ url, mode, shape, library: libraryUrl }) {
  const library = await import(libraryUrl)
  const { defineJob, open: openMill, typed } = library
  const { worker: workerOptions = {}, kind: kindOptions = {}, isApart = false } = MODES[mode]
  const noop = defineJob('noop', {
    input: typed(),
    ...shape.schemas,
    dedup: shape.keyOf,
    ...kindOptions,
  })
  const mill = await openMill(url, { migrate: 'auto' })
  const ofWorker = isApart ? await openMill(url) : mill
  return {
    mill,
    library,
    importTesting: () => import(new URL('testing/index.js', libraryUrl).href),
    enqueue: (data) => mill.enqueue(noop, data),
    enqueueMany: (list) => inBatches(list, BATCH, (some) => mill.enqueueMany(noop, some)),
    async work(onJob) {
      const worker = ofWorker.worker(workerOptions).handle(noop, (data) => {
        onJob(data)
        return shape.resultOf(data)
      })
      await worker.start()
      return () => worker.stop()
    },
    close: () => Promise.all([mill.close(), isApart ? ofWorker.close() : null]),
  }
}
