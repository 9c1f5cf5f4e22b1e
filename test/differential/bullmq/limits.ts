import { defineJob, RateLimited } from 'millrace'
import { until } from '../../support/until.ts'
import type { Observer } from '../observer.ts'
import { startsAtOnce } from '../rates.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, input, named } from '../values.ts'
import type { BullmqSide } from './side.ts'

const job = defineJob('job', { input, queue: 'job', retry: { failures: 1 } })
const FIVE = named('a', 'b', 'c', 'd', 'e')
const BULK = FIVE.map((data) => ({ name: 'job', data }))

/** How many of five jobs two workers with a limiter of three an hour start at once. */
async function bullStartsAtOnce({
  queue,
  work,
  log,
  logged,
}: BullmqSide & Observer): Promise<number> {
  await queue.addBulk(BULK)
  for (const concurrency of [2, 2])
    work(() => log('run'), { concurrency, limiter: { max: 3, duration: HOUR_MS } })
  return (await logged(3)).length
}

export const limits: readonly Scenario<BullmqSide>[] = [
  {
    title: 'a limiter starts max jobs at once, as a rate with that burst does',
    rows: ['`limiter: { max, duration }`', '`limiter`, `setGlobalRateLimit`', 'Global rate limit'],
    peer: bullStartsAtOnce,
    millrace: (side) => startsAtOnce(side, { limit: 3, per: '1h', burst: 3 }, 3),
    same: 3,
  },
  {
    title: 'a limiter starts max jobs at once, whereas a rate without a burst spreads them',
    rows: ['`limiter: { max, duration }`'],
    peer: bullStartsAtOnce,
    millrace: (side) => startsAtOnce(side, { limit: 3, per: '1h' }, 1),
    differs: { stated: 'Millrace spreads the starts evenly', peer: 3, millrace: 1 },
  },
  {
    title: 'a rate that is set at run time limits workers that declare none',
    rows: ['`setGlobalRateLimit`, `setGlobalConcurrency`'],
    async peer({ queue, work, log, logged }) {
      await queue.setGlobalRateLimit(2, HOUR_MS)
      await queue.addBulk(BULK)
      work(({ data }) => log(data.name))
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.queues.limit('job', { rate: { limit: 2, per: '1h', burst: 2 } })
      await mill.enqueueMany(job, FIVE)
      await work(job, ({ name }) => log(name))
      return logged(2)
    },
    same: ['a', 'b'],
  },
  {
    title: 'a global concurrency limits the runs of all workers together',
    rows: ['`setGlobalConcurrency`', 'Global concurrency'],
    async peer({ queue, work, hold, sorted, release }) {
      await queue.setGlobalConcurrency(3)
      await queue.addBulk(BULK)
      for (const concurrency of [2, 2]) work(({ data }) => hold(data.name), { concurrency })
      const atOnce = await sorted(3)
      release()
      return [atOnce.length, (await sorted(5)).length]
    },
    async millrace({ mill, work, hold, sorted, release }) {
      const kind = defineJob('job', { input, queue: 'job', limits: { concurrency: 3 } })
      await mill.enqueueMany(kind, FIVE)
      for (const concurrency of [2, 2]) await work(kind, ({ name }) => hold(name), { concurrency })
      const atOnce = await sorted(3)
      release()
      return [atOnce.length, (await sorted(5)).length]
    },
    same: [3, 5],
  },
  {
    title:
      'a rate-limited job uses no attempt and runs first again, and in Millrace behind the due jobs',
    rows: ['`worker.rateLimit` or `queue.rateLimit`, and `RateLimitError`'],
    async peer({ bullmq, queue, work, log, logged }) {
      await queue.addBulk(BULK.slice(0, 2))
      work(
        async ({ data, attemptsStarted }) => {
          log(data.name)
          if (data.name !== 'a' || attemptsStarted > 1) return
          await queue.rateLimit(200)
          throw bullmq.Worker.RateLimitError()
        },
        { limiter: { max: 100, duration: 100 } },
      )
      return logged(3)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueueMany(job, FIVE.slice(0, 2))
      await work(job, ({ name }, run) => {
        log(name)
        if (name === 'a' && run.number === 1) throw new RateLimited(200)
      })
      return logged(3)
    },
    differs: {
      stated: 'moves behind the jobs that are due',
      peer: ['a', 'a', 'b'],
      millrace: ['a', 'b', 'a'],
    },
  },
  {
    title:
      'a rate limit error holds the queue until the key is removed, and in Millrace its own job beyond that',
    rows: ['`removeRateLimitKey`', '`worker.rateLimit` or `queue.rateLimit`, and `RateLimitError`'],
    async peer({ bullmq, queue, work, log, logged }) {
      await queue.addBulk(BULK.slice(0, 2))
      work(
        async ({ data, attemptsStarted }) => {
          log(data.name)
          if (data.name !== 'a' || attemptsStarted > 1) return
          await queue.rateLimit(HOUR_MS)
          throw bullmq.Worker.RateLimitError()
        },
        { limiter: { max: 100, duration: 100 }, maximumRateLimitDelay: 200 },
      )
      await until(async () => (await queue.getRateLimitTtl()) > 60_000)
      const held = await logged(1)
      await queue.removeRateLimitKey()
      return [held, await logged(3)]
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueueMany(job, FIVE.slice(0, 2))
      await work(job, ({ name }, run) => {
        log(name)
        if (name === 'a' && run.number === 1) throw new RateLimited('1h')
      })
      await until(async () => (await mill.queues.list()).some(({ limits }) => limits?.heldUntil))
      const held = await logged(1)
      await mill.queues.resume('job')
      return [held, await logged(2)]
    },
    differs: {
      stated: 'the job that threw still waits',
      peer: [['a'], ['a', 'a', 'b']],
      millrace: [['a'], ['a', 'b']],
    },
  },
]
