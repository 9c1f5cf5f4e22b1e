import { defineJob, defineStream, typed } from 'millrace'
import { until } from '../../support/until.ts'
import { dueInHours } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { rollBackAndCommit } from '../transactions.ts'
import { hoursUntil, inHours, input, named } from '../values.ts'
import type { Untyped } from '../values.ts'
import { drain, POLL, work } from './side.ts'
import type { PgBossSide } from './side.ts'

const job = defineJob('job', { input })
const other = defineJob('other', { input })

export const sending: readonly Scenario<PgBossSide>[] = [
  {
    title: 'a handler gets the jobs of its queue once, in the order of sending',
    rows: ['a queue, `createQueue`', '`send`, `insert`', '`work`'],
    async peer({ start, log, logged }) {
      const boss = await start()
      await boss.createQueue('other')
      await boss.send('other', { name: 'other' })
      await boss.send('job', { name: 'a' })
      await boss.insert('job', [{ data: { name: 'b' } }])
      await work(boss, (name) => log(name))
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueue(other, { name: 'other' })
      await mill.enqueue(job, { name: 'a' })
      await mill.enqueueMany(job, named('b'))
      await work(job, ({ name }) => log(name))
      return logged(2)
    },
    same: ['a', 'b'],
  },
  {
    title: 'localConcurrency limits the runs of one queue, and is 1 by default',
    rows: ['`localConcurrency` (default 1)', 'Jobs in one queue'],
    async peer({ start, hold, sorted }) {
      const boss = await start()
      await boss.createQueue('other')
      for (const name of ['job', 'other']) await boss.insert(name, [{}, {}, {}])
      await boss.work('job', { ...POLL, localConcurrency: 2 }, () => hold('job'))
      await boss.work('other', POLL, () => hold('other'))
      return sorted(3)
    },
    async millrace({ mill, hold, sorted }) {
      for (const kind of [job, other]) await mill.enqueueMany(kind, named('a', 'b', 'c'))
      await mill
        .worker()
        .handle(job, () => hold('job'), { concurrency: 2 })
        .handle(other, () => hold('other'), { concurrency: 1 })
        .start()
      return sorted(3)
    },
    same: ['job', 'job', 'other'],
  },
  {
    title: 'a job that is sent in a transaction exists only after the commit',
    rows: ['`db` option', 'Enqueue in your transaction'],
    async peer({ start, url }) {
      const boss = await start()
      await rollBackAndCommit(url, (client, name) =>
        boss.send('job', { name }, { db: { executeSql: client.query.bind(client) } }),
      )
      return drain(boss)
    },
    async millrace({ mill, url, work, log, logged }) {
      await rollBackAndCommit(url, (client, name) => mill.in(client).enqueue(job, { name }))
      await work(job, ({ name }) => log(name))
      return logged(1)
    },
    same: ['committed'],
  },
  {
    title: 'each job of a batch has its own outcome',
    rows: ['`batchSize`, `perJobResults`', 'Batch handlers'],
    async peer({ start, log, logged }) {
      const boss = await start({ retryLimit: 1 })
      for (const data of named('a', 'bad', 'c')) await boss.send('job', data)
      await boss.work('job', { ...POLL, batchSize: 3, perJobResults: true }, (jobs: Untyped[]) => {
        log(jobs.map(({ data }) => data.name).toSorted((a, b) => a.localeCompare(b)))
        return jobs.map(({ id, data }) => ({
          id,
          status: data.name === 'bad' ? 'failed' : 'completed',
        }))
      })
      return logged(2)
    },
    async millrace({ mill, log, logged }) {
      await mill.enqueueMany(job, named('a', 'bad', 'c'), { retry: { failures: 2 } })
      const worker = mill.worker().handleMany(
        job,
        (jobs) => {
          log(jobs.map(({ input }) => input.name))
          return jobs.map(({ input }) => (input.name === 'bad' ? new Error('bad') : undefined))
        },
        { size: 3 },
      )
      await worker.start()
      return logged(2)
    },
    same: [['a', 'bad', 'c'], ['bad']],
  },
  {
    title: 'a job that is fetched by hand is not fetched again, and keeps its result',
    rows: ['`fetch` and `complete`', '`output`'],
    async peer({ start }) {
      const boss = await start()
      const id = await boss.send('job', { name: 'a' })
      const counts = [(await boss.fetch('job')).length, (await boss.fetch('job')).length]
      await boss.complete('job', id, { pages: 3 })
      const [{ state, output }] = await boss.findJobs('job', { id })
      return [counts, state, output]
    },
    async millrace({ mill }) {
      const kind = defineJob('job', { result: typed<object>() })
      const { id } = await mill.enqueue(kind)
      const handles = await mill.claim({ kinds: [kind] })
      const counts = [handles.length, (await mill.claim({ kinds: [kind] })).length]
      await handles[0]?.complete({ pages: 3 })
      const done = await mill.jobs.wait(id)
      return [counts, done.state, done.state === 'completed' && done.result]
    },
    same: [[1, 0], 'completed', { pages: 3 }],
  },
  {
    title: 'startAfter is a delay or a time, and the job does not run before it',
    rows: ['`startAfter`'],
    async peer({ start }) {
      const boss = await start()
      const hours = []
      for (const startAfter of [3_600, inHours(2)]) {
        const id = await boss.send('job', { name: 'later' }, { startAfter })
        hours.push(hoursUntil((await boss.findJobs('job', { id }))[0].startAfter))
      }
      return [hours, await boss.fetch('job')]
    },
    async millrace({ mill }) {
      const hours = []
      for (const options of [{ delay: '1h' } as const, { at: inHours(2) }])
        hours.push(await dueInHours(mill, (await mill.enqueue(job, { name: 'later' }, options)).id))
      return [hours, await mill.claim({ kinds: [job] })]
    },
    same: [[1, 2], []],
  },
  {
    title: 'no job starts while one with a better priority waits',
    rows: ['`priority`, largest first', 'Priority'],
    async peer({ start }) {
      const boss = await start()
      for (const priority of [-1, 0, 1, 1, 1, 1, 1])
        await boss.send('job', { name: `${priority}` }, { priority })
      return drain(boss)
    },
    async millrace({ mill, work, log, logged }) {
      for (const priority of [6, 5, 4, 4, 4, 4, 4] as const)
        await mill.enqueue(job, { name: `${5 - priority}` }, { priority })
      await work(job, ({ name }) => log(name), { fairness: 'strict' })
      return logged(7)
    },
    same: ['1', '1', '1', '1', '1', '0', '-1'],
  },
  {
    title: 'a job of a flow starts when those that it depends on have completed',
    rows: ['flows'],
    async peer({ start, log, logged }) {
      const boss = await start()
      const part = { name: 'job', data: { name: 'part' } }
      await boss.flow([
        { ref: 'sum', name: 'job', data: { name: 'sum' }, dependsOn: ['a', 'b'] },
        { ref: 'a', ...part },
        { ref: 'b', ...part },
      ])
      await work(boss, (name) => log(name))
      await logged(2)
      await until(async () => (await boss.resolveFlow(), (await logged(0)).length > 2))
      return logged(3)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueue(job, { name: 'sum' })
      await work(other, ({ name }) => log(name))
      await work(job, async ({ name }, run) => {
        await run.callMany(other, named('part', 'part'))
        log(name)
      })
      return logged(3)
    },
    same: ['part', 'part', 'sum'],
  },
  {
    title: 'a failed job blocks its flow, whereas callMany with settled counts it and goes on',
    rows: ['flows'],
    async peer({ start }) {
      const boss = await start({ retryLimit: 0 })
      const { part } = await boss.flow([
        { ref: 'part', name: 'job', data: { name: 'part' } },
        { ref: 'sum', name: 'job', data: { name: 'sum' }, dependsOn: ['part'] },
      ])
      await boss.fetch('job')
      await boss.fail('job', part)
      await boss.resolveFlow()
      return drain(boss)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueue(job, { name: 'sum' })
      await work(other, () => new Error('broken'))
      await work(job, async (_, run) => {
        log(await run.callMany(other, named('part'), { retry: { failures: 1 }, settled: true }))
      })
      return logged(1)
    },
    differs: {
      stated: '`run.callMany` continues',
      peer: [],
      millrace: [{ completed: 0, dead: 1, cancelled: 0 }],
    },
  },
  {
    title:
      'each subscriber gets an event, but only a stream has those from before the subscription',
    rows: ['`publish`, `subscribe`'],
    async peer({ start }) {
      const boss = await start()
      await boss.createQueue('other')
      await boss.publish('orders', { name: 'before' })
      for (const queue of ['job', 'other']) await boss.subscribe('orders', queue)
      await boss.publish('orders', { name: 'after' })
      return [await drain(boss), await drain(boss, 'other')]
    },
    async millrace({ mill }) {
      const orders = defineStream('orders', { data: typed<string>() })
      await mill.publish(orders, 'before')
      const readers = ['job', 'other'].map(async (as) => {
        const names = []
        for await (const { data } of mill.subscribe(orders, { as })) {
          names.push(data)
          if (data === 'after') break
        }
        return names
      })
      await mill.publish(orders, 'after')
      return Promise.all(readers)
    },
    differs: {
      stated: 'a new consumer also receives earlier events',
      peer: [['after'], ['after']],
      millrace: [
        ['before', 'after'],
        ['before', 'after'],
      ],
    },
  },
]
