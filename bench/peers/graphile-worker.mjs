// graphile-worker as a contender. It deletes a job that completed and keeps nothing of it.
import { Logger, makeWorkerUtils, run } from 'graphile-worker'
import { inBatches } from './in-batches.mjs'

const BATCH = 1_000
export const logger = new Logger(() => () => {})

// Its performance page: a local queue, completions in batches as soon as one can leave. Its own
// default of `concurrentJobs` is 1.
export const worker = (concurrency) => ({
  concurrentJobs: concurrency,
  maxPoolSize: concurrency + 2,
})
export const BATCHING = {
  localQueue: { size: 500, refetchDelay: { durationMs: 10 } },
  completeJobBatchDelay: 0,
  failJobBatchDelay: 0,
}
const best = { ...worker(24), ...BATCHING }
const MODES = {
  best,
  // It never keeps anything.
  lean: best,
  concurrent: worker(24),
  defaults: {},
  // The local queue waits before it fetches again: without it a single job starts sooner.
  prompt: worker(24),
}

export async function open({ url, mode, shape }) {
  const utils = await makeWorkerUtils({
    preset: { worker: { connectionString: url, maxPoolSize: 20, logger } },
  })
  await utils.migrate()
  return {
    enqueue: (data) => utils.addJob('noop', data),
    enqueueMany: (list) =>
      inBatches(list, BATCH, (some) =>
        utils.addJobs(
          some.map((payload) => ({ identifier: 'noop', payload, jobKey: shape.keyOf?.(payload) })),
        ),
      ),
    async work(onJob) {
      const runner = await run({
        preset: { worker: { connectionString: url, logger, ...MODES[mode] } },
        noHandleSignals: true,
        taskList: {
          noop(payload) {
            const data = shape.parse(payload)
            onJob(data)
            // It stores no result.
            shape.resultOf(data)
          },
        },
      })
      return () => runner.stop()
    },
    close: async () => utils.release(),
  }
}
