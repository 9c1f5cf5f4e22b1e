import { defineJob, jsonOf, typed } from 'millrace'
import { until } from '../../support/until.ts'
import { dueInHours, stateOf } from '../outcomes.ts'
import { millPauseDuringRun, pauseDuringRun } from '../pausing.ts'
import type { Scenario } from '../scenario.ts'
import { hoursUntil, input, MONDAY, named } from '../values.ts'
import type { Untyped } from '../values.ts'
import { bossState, work } from './side.ts'
import type { PgBossSide } from './side.ts'

const job = defineJob('job', { input, queue: 'job' })
const ORDERS = [
  { customer: { id: 7, plan: 'gold' }, tags: ['a', 'b'] },
  { customer: { id: 7 }, tags: ['a'] },
  { customer: { id: '7' }, tags: ['b'] },
]
const PATTERNS = [{ customer: { id: 7 } }, { tags: ['b'] }, { customer: { id: 8 } }]

export const operations: readonly Scenario<PgBossSide>[] = [
  {
    title: 'a Date in the data reaches the handler as text',
    rows: ['a `Date` in `data`'],
    async peer({ start }) {
      const boss = await start()
      await boss.send('job', { at: MONDAY })
      return (await boss.fetch('job'))[0].data
    },
    async millrace({ mill }) {
      const kind = defineJob('job', { input: jsonOf<{ at: Date }>() })
      await mill.enqueue(kind, { at: MONDAY })
      return (await mill.claim({ kinds: [kind] }))[0]?.input
    },
    same: { at: MONDAY.toISOString() },
  },
  {
    title: 'a handler sees its retry count, its limit and its key',
    rows: ['`includeMetadata`: `retryCount`, `retryLimit`, `singletonKey`'],
    async peer({ start, fail, logged }) {
      const boss = await start({ retryLimit: 1 })
      await boss.send('job', { name: 'a' }, { singletonKey: 'key' })
      await work(boss, (_, job) => fail([job.retryCount, job.retryLimit, job.singletonKey]), {
        includeMetadata: true,
      })
      return logged(2)
    },
    async millrace({ mill, work, fail, logged }) {
      await mill.enqueue(job, { name: 'a' }, { retry: { failures: 2 }, dedup: 'key' })
      await work(job, (_, run) => fail([run.failures, run.failureLimit - 1, run.dedupKey]))
      return logged(2)
    },
    same: [
      [0, 1, 'key'],
      [1, 1, 'key'],
    ],
  },
  {
    title: 'a queue counts its due, deferred, running and failed jobs',
    rows: ['`getQueueStats`'],
    async peer({ start }) {
      const boss = await start({ retryLimit: 0 })
      await boss.createQueue('other')
      await boss.send('other')
      await boss.insert(
        'job',
        Array.from({ length: 10 }, (_, index) => (index < 6 ? {} : { startAfter: 3_600 })),
      )
      const [{ id }] = await boss.fetch('job', { batchSize: 3 })
      await boss.fail('job', id)
      const [stats] = await boss.getQueueStats('job', { force: true })
      return [stats.failedCount, stats.activeCount, stats.readyCount, stats.deferredCount]
    },
    async millrace({ mill }) {
      await mill.enqueue(defineJob('other'))
      await mill.enqueueMany(job, named(...'abcdefghij'.split('')), (_, index) => ({
        delay: index < 6 ? 0 : '1h',
      }))
      const [handle] = await mill.claim({ kinds: [job], limit: 3 })
      await handle?.fail(new Error('broken'))
      const { total } = await mill.jobs.stats({ queue: 'job' })
      return [total.dead.value, total.running, total.due.value, total.scheduled.value]
    },
    same: [1, 2, 3, 4],
  },
  {
    title: 'jobs are found by a part of their data',
    rows: ['`findJobs` with `data`'],
    async peer({ start }) {
      const boss = await start()
      for (const order of ORDERS) await boss.send('job', order)
      return Promise.all(
        PATTERNS.map(async (data) => (await boss.findJobs('job', { data })).length),
      )
    },
    async millrace({ mill }) {
      await mill.enqueueMany(defineJob('job', { input: typed<object>() }), ORDERS)
      return Promise.all(
        PATTERNS.map(async (input) => (await mill.jobs.list({ input }).page()).items.length),
      )
    },
    same: [2, 2, 0],
  },
  {
    title: 'a cancelled job that is resumed is due as before',
    rows: ['`cancel`, `resume`'],
    async peer({ start }) {
      const boss = await start()
      const id = await boss.send('job', {}, { startAfter: 7_200 })
      await boss.cancel('job', id)
      const state = await bossState(boss, id)
      await boss.resume('job', id)
      return [state, hoursUntil((await boss.findJobs('job', { id }))[0].startAfter)]
    },
    async millrace({ mill }) {
      const { id } = await mill.enqueue(job, { name: 'a' }, { delay: '2h' })
      await mill.jobs.cancel(id)
      const state = await stateOf(mill, id)
      await mill.jobs.retry(id, { due: 'as-before' })
      return [state, await dueInHours(mill, id)]
    },
    same: ['cancelled', 2],
  },
  {
    title: 'retry gives a failed job one more run, and all its runs in Millrace',
    rows: ['`retry`'],
    async peer({ start, fail, logged }) {
      const boss = await start({ retryLimit: 1 })
      const id = await boss.send('job', { name: 'a' })
      await work(boss, fail)
      await until(async () => (await bossState(boss, id)) === 'failed')
      await boss.retry('job', id)
      return (await logged(3)).length
    },
    async millrace({ mill, work, fail, logged }) {
      const { id } = await mill.enqueue(job, { name: 'a' }, { retry: { failures: 2 } })
      await work(job, fail)
      await mill.jobs.wait(id)
      await mill.jobs.retry(id)
      return (await logged(4)).length
    },
    differs: { stated: 'restores all attempts, not just one', peer: 3, millrace: 4 },
  },
  {
    title: 'deleteJob deletes a job in any state, whereas Millrace leaves a running one',
    rows: ['`deleteJob`'],
    async peer({ start }) {
      const boss = await start()
      const ids = [await boss.send('job'), await boss.send('job'), await boss.send('job')]
      await boss.fetch('job', { batchSize: 2 })
      await boss.complete('job', ids[0])
      await boss.deleteJob('job', ids)
      return Promise.all(ids.map((id) => bossState(boss, id)))
    },
    async millrace({ mill }) {
      const ids = (await mill.enqueueMany(job, named('a', 'b', 'c'))).map(({ id }) => id)
      const handles = await mill.claim({ kinds: [job], limit: 2 })
      await handles.find(({ id }) => id === ids[0])?.complete()
      await mill.jobs.remove(ids)
      return Promise.all(ids.map((id) => stateOf(mill, id)))
    },
    differs: {
      stated: 'skips running jobs',
      peer: ['gone', 'gone', 'gone'],
      millrace: ['gone', 'running', 'gone'],
    },
  },
  {
    title: 'deleteQueuedJobs deletes only the waiting jobs of one queue',
    rows: ['`deleteQueuedJobs`'],
    async peer({ start }) {
      const boss = await start()
      await boss.createQueue('other')
      await boss.send('other')
      await boss.insert('job', [{}, {}, { startAfter: 3_600 }])
      await boss.complete('job', (await boss.fetch('job'))[0].id)
      await boss.deleteQueuedJobs('job')
      return [
        (await boss.findJobs('job')).map(({ state }: Untyped) => state),
        (await boss.findJobs('other')).length,
      ]
    },
    async millrace({ mill }) {
      await mill.enqueue(defineJob('other'))
      await mill.enqueueMany(job, named('a', 'b', 'c'), (_, index) => ({
        delay: index < 2 ? 0 : '1h',
      }))
      await (await mill.claim({ kinds: [job], limit: 1 }))[0]?.complete()
      await mill.jobs.remove({ queue: 'job', state: 'pending' })
      const { items } = await mill.jobs.list({ queue: 'job' }).page()
      return [items.map(({ state }) => state), (await mill.jobs.count({ kind: 'other' })).value]
    },
    same: [['completed'], 1],
  },
  {
    title: 'offWork waits for the running job, and no other starts until work is called again',
    rows: ['`offWork`, then `work`'],
    async peer(side) {
      const boss = await side.start()
      for (const data of named('a', 'b')) await boss.send('job', data)
      const resume = () => work(boss, side.hold)
      await resume()
      return pauseDuringRun(side, { pause: () => boss.offWork('job'), resume })
    },
    millrace: millPauseDuringRun,
    same: ['a', 'released', 'paused', 'resumed', 'b'],
  },
  {
    title: 'jobs are found by their id or their key',
    rows: ['`findJobs` with `id` or `key`'],
    async peer({ start }) {
      const boss = await start()
      const id = await boss.send('job', { name: 'a' })
      await boss.send('job', { name: 'b' }, { singletonKey: 'key' })
      const found = [
        ...(await boss.findJobs('job', { id })),
        ...(await boss.findJobs('job', { key: 'key' })),
      ]
      return found.map(({ data }) => data)
    },
    async millrace({ mill }) {
      const { id } = await mill.enqueue(job, { name: 'a' })
      await mill.enqueue(job, { name: 'b' }, { dedup: 'key' })
      const pages = [
        await mill.jobs.list({ id }).page(),
        await mill.jobs.list({ kind: job, dedupKey: 'key' }).page(),
      ]
      return pages.flatMap(({ items }) => items.map(({ input }) => input))
    },
    same: named('a', 'b'),
  },
]
