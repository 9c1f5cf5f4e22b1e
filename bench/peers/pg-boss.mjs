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

export async function open({ url, mode }) {
  const { work, notify = false } = MODES[mode]
  const boss = new PgBoss({ connectionString: url, max: 20, useListenNotify: notify })
  boss.on('error', () => {})
  boss.on('warning', () => {})
  await boss.start()
  await boss.createQueue(QUEUE, { notify })
  return {
    enqueue: (data) => boss.send(QUEUE, data),
    enqueueMany: (list) =>
      inBatches(list, BATCH, (some) =>
        boss.insert(
          QUEUE,
          some.map((data) => ({ data })),
        ),
      ),
    async work(onJob) {
      await boss.work(QUEUE, work, async (jobs) => {
        for (const { data } of jobs) onJob(data, jobs.length)
      })
      return () => boss.offWork(QUEUE, { wait: true })
    },
    close: () => boss.stop({ graceful: true, timeout: 5_000 }),
  }
}
