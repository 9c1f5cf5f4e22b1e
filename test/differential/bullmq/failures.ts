import { defineHandlers, defineJob, GiveUp } from 'millrace'
import type { Retry } from 'millrace'
import { until } from '../../support/until.ts'
import type { MillraceSide } from '../millrace-side.ts'
import { retryDelays, stateOf } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS } from '../values.ts'
import type { BullmqSide } from './side.ts'

/** Fails a job until it has no attempts left, and returns the delay before each retry in seconds. */
async function bullDelays({ queue, work }: BullmqSide, options: object): Promise<number[]> {
  const { id } = await queue.add('job', {}, options)
  const worker = work(null)
  const delays = []
  for (;;) {
    const job = await worker.getNextJob('token')
    await job.moveToFailed(new Error('broken'), 'token')
    const stored = await queue.getJob(id)
    if (await stored.isFailed()) return delays
    delays.push(stored.delay / 1_000)
    if (await stored.isDelayed()) await stored.promote()
  }
}

async function millDelays({ frozen }: MillraceSide, retry: Retry): Promise<number[]> {
  return retryDelays(await frozen(), defineJob('job', { retry }))
}

/** Takes a job several times without ending it, as workers that crash do. Returns how it ends with a sound worker. */
async function bullAfterCrashes({ queue, work }: BullmqSide, crashes: number): Promise<string> {
  const { id } = await queue.add('job', {})
  const crashing = work(null, { lockDuration: 100, stalledInterval: 100 })
  void crashing.startStalledCheckTimer()
  for (let count = 0; count < crashes; count += 1) {
    await until(() => crashing.getNextJob('token', { block: false }))
    await until(async () => (await queue.getJobState(id)) !== 'active')
  }
  await crashing.close()
  work(() => {})
  return until(async () => /^(?:completed|failed)$/.exec(await queue.getJobState(id))?.[0])
}

async function millAfterCrashes({ frozen }: MillraceSide, crashes: number): Promise<string> {
  const mill = await frozen()
  const job = defineJob('job', { retry: { failures: 1, crashes: 2 } })
  const { id } = await mill.enqueue(job)
  for (let count = 0; count < crashes; count += 1) {
    await mill.claim({ kinds: [job] })
    await mill.drain(
      defineHandlers().handle(defineJob('other'), () => {}),
      { for: '1h' },
    )
  }
  await mill.drain(defineHandlers().handle(job, () => {}))
  return (await stateOf(mill, id)).replace('dead', 'failed')
}

export const failures: readonly Scenario<BullmqSide>[] = [
  {
    title: 'attempts counts the first run',
    rows: ['`attempts: 3`'],
    peer: async (side) => (await bullDelays(side, { attempts: 3 })).length + 1,
    millrace: async (side) => (await millDelays(side, { failures: 3 })).length + 1,
    same: 3,
  },
  {
    title: 'by default a failing job runs once, and 50 times in Millrace',
    rows: ['Default attempts'],
    peer: async (side) => (await bullDelays(side, {})).length + 1,
    millrace: async (side) => (await millDelays(side, {})).length + 1,
    differs: {
      stated: 'BullMQ runs a failing job once, and Millrace 50 times',
      peer: 1,
      millrace: 50,
    },
  },
  {
    title: 'a fixed backoff is the exact delay of each retry',
    rows: ['`backoff: { type, delay }`'],
    peer: (side) =>
      bullDelays(side, { attempts: 3, backoff: { type: 'fixed', delay: 2 * HOUR_MS } }),
    millrace: (side) =>
      millDelays(side, { failures: 3, backoff: { type: 'fixed', base: '2h', jitter: 0 } }),
    same: [7_200, 7_200],
  },
  {
    title: 'an exponential backoff doubles beyond an hour',
    rows: ['`backoff: { type, delay }`'],
    peer: (side) =>
      bullDelays(side, { attempts: 4, backoff: { type: 'exponential', delay: HOUR_MS } }),
    millrace: (side) =>
      millDelays(side, {
        failures: 4,
        backoff: { type: 'exponential', base: '1h', jitter: 0, cap: '7d' },
      }),
    same: [3_600, 7_200, 14_400],
  },
  {
    title: 'without a backoff a retry is due at once, and later in Millrace',
    rows: ['`backoff: { type, delay }`'],
    peer: async (side) => (await bullDelays(side, { attempts: 3 })).map((delay) => delay > 0),
    millrace: async (side) => (await millDelays(side, { failures: 3 })).map((delay) => delay > 0),
    differs: {
      stated: 'Without a `backoff`, Millrace waits',
      peer: [false, false],
      millrace: [true, true],
    },
  },
  {
    title: 'a job with one attempt survives one crash',
    rows: ['`maxStalledCount: 1` (default)'],
    peer: (side) => bullAfterCrashes(side, 1),
    millrace: (side) => millAfterCrashes(side, 1),
    same: 'completed',
  },
  {
    title: 'a job fails at its second crash',
    rows: ['`maxStalledCount: 1` (default)'],
    peer: (side) => bullAfterCrashes(side, 2),
    millrace: (side) => millAfterCrashes(side, 2),
    same: 'failed',
  },
  {
    title: 'UnrecoverableError ends a job that has attempts left',
    rows: ['`UnrecoverableError`'],
    async peer({ bullmq, queue, work, untilState }) {
      const { id } = await queue.add('job', {}, { attempts: 3 })
      work(() => Promise.reject(new bullmq.UnrecoverableError('gone')))
      await untilState(id, 'failed')
      const { attemptsMade, failedReason } = await queue.getJob(id)
      return [attemptsMade, failedReason]
    },
    async millrace({ mill, work }) {
      const job = defineJob('job', { retry: { failures: 3 } })
      const { id } = await mill.enqueue(job)
      await work(job, () => Promise.reject(new GiveUp('gone')))
      const dead = await mill.jobs.wait(id)
      return [dead.failures, dead.state === 'dead' && dead.error?.message]
    },
    same: [1, 'gone'],
  },
]
