// pg-boss as a contender. One handler call has a whole batch, and completes it in one statement.
import { PgBoss } from 'pg-boss'
import { inBatches } from './in-batches.mjs'

const QUEUE = 'noop'
const BATCH = 5_000

// A full batch is followed by the next at once; half a second is the shortest poll it allows.
export const batches = (batchSize, localConcurrency) => ({
  batchSize,
  localConcurrency,
  burstWhenBatchFull: true,
  pollingIntervalSeconds: 0.5,
})
const MODES = {
  best: { work: batches(BATCH, 4) },
  // Smaller batches for a steady load, woken by notifications.
  steady: { work: batches(1_000, 4), notify: true },
  defaults: { work: {} },
  prompt: { work: batches(100, 1), notify: true },
}

export async function open({ url, mode, shape }) {
  const { work, notify = false } = MODES[mode]
  const boss = new PgBoss({ connectionString: url, max: 20, useListenNotify: notify })
  boss.on('error', () => {})
  boss.on('warning', () => {})
  await boss.start()
  await boss.createQueue(QUEUE, { notify, policy: shape.keyOf ? 'short' : 'standard' })
  return {
    enqueue: (data) => boss.send(QUEUE, data),
    enqueueMany: (list) =>
      inBatches(list, BATCH, (some) =>
        boss.insert(
          QUEUE,
          some.map((data) => ({ data, singletonKey: shape.keyOf?.(data) })),
        ),
      ),
    async work(onJob) {
      // Otherwise the jobs of a batch share one result.
      const perJobResults = shape.schemas !== undefined
      await boss.work(QUEUE, { ...work, perJobResults }, async (jobs) => {
        const results = jobs.map(({ id, data: payload }) => {
          const data = shape.parse(payload)
          onJob(data, jobs.length)
          return { id, status: 'completed', output: shape.resultOf(data) }
        })
        return perJobResults ? results : undefined
      })
      return () => boss.offWork(QUEUE, { wait: true })
    },
    close: () => boss.stop({ graceful: true, timeout: 5_000 }),
  }
}
