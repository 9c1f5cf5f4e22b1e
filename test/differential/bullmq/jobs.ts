import { defineHandlers, defineJob, typed } from 'millrace'
import { until } from '../../support/until.ts'
import { dueInHours, failing, stateOf, untilDeleted } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, hoursUntil, input, named } from '../values.ts'
import type { Untyped } from '../values.ts'
import type { BullmqSide } from './side.ts'

const job = defineJob('job', { input })
const other = defineJob('other', { input })
const succeeding = defineHandlers().handle(job, () => {})
const PROGRESS = { done: 40, total: 100, message: 'resizing' }

function progressOf(record: Untyped): unknown {
  return record.progress
}

export const jobs: readonly Scenario<BullmqSide>[] = [
  {
    title: 'a worker gets the name and data of each job once, in the order of adding',
    rows: ["a job's name, `data`", '`add`, `addBulk`'],
    async peer({ queue, work, log, logged }) {
      await queue.add('job', { name: 'a' })
      await queue.addBulk(named('b', 'c').map((data) => ({ name: 'other', data })))
      work(({ name, data }) => log(`${name} ${data.name}`))
      return logged(3)
    },
    async millrace({ mill, log, logged }) {
      await mill.enqueue(job, { name: 'a' })
      await mill.enqueueMany(other, named('b', 'c'))
      await mill
        .worker({ concurrency: 1 })
        .handle(job, ({ name }) => log(`job ${name}`))
        .handle(other, ({ name }) => log(`other ${name}`))
        .start()
      return logged(3)
    },
    same: ['job a', 'other b', 'other c'],
  },
  {
    title: 'by default a worker runs one job at a time, and ten in Millrace',
    rows: ['`new Worker`', 'Jobs in one queue'],
    async peer({ queue, work, hold, logged }) {
      await queue.addBulk(Array.from({ length: 12 }, () => ({ name: 'job', data: {} })))
      work(() => hold('run'))
      return (await logged(1)).length
    },
    async millrace({ mill, work, hold, logged }) {
      await mill.enqueueMany(
        job,
        Array.from({ length: 12 }, () => ({ name: 'a' })),
      )
      await work(job, () => hold('run'), { concurrency: undefined })
      return (await logged(10)).length
    },
    differs: { stated: '`concurrency` is 10 by default, not 1', peer: 1, millrace: 10 },
  },
  {
    title: 'a caller can wait for what the handler returns',
    rows: ['`returnvalue`, `waitUntilFinished`'],
    async peer({ queue, create, work }) {
      const events = create('QueueEvents', [queue.name], { lastEventId: '0-0' })
      await events.waitUntilReady()
      const added = await queue.add('job', {})
      work(() => ({ pages: 3 }))
      return added.waitUntilFinished(events)
    },
    async millrace({ mill, work }) {
      const kind = defineJob('job', { result: typed<{ pages: number }>() })
      const { id } = await mill.enqueue(kind)
      await work(kind, () => ({ pages: 3 }))
      const done = await mill.jobs.wait(kind, id)
      return done.state === 'completed' && done.result
    },
    same: { pages: 3 },
  },
  {
    title: 'a job does not run before its delay',
    rows: ['`delay`'],
    async peer({ queue, work, log, logged }) {
      const later = await queue.add('job', { name: 'later' }, { delay: 2 * HOUR_MS })
      await queue.add('job', { name: 'soon' }, { delay: 100 })
      work(({ data }) => log(data.name))
      return [await logged(1), hoursUntil(later.timestamp + later.delay)]
    },
    async millrace({ mill, work, log, logged }) {
      const later = await mill.enqueue(job, { name: 'later' }, { delay: 2 * HOUR_MS })
      await mill.enqueue(job, { name: 'soon' }, { delay: 100 })
      await work(job, ({ name }) => log(name))
      return [await logged(1), await dueInHours(mill, later.id)]
    },
    same: [['soon'], 2],
  },
  {
    title: 'jobs without a priority go first, and no job starts while a better one waits',
    rows: ['`priority`: none, then 1, 2, …', 'Priority'],
    async peer({ queue, work, log, logged }) {
      for (const priority of [2, 1, 0, 0, 0, 0, 0])
        await queue.add(`${priority}`, {}, priority === 0 ? {} : { priority })
      work(({ name }) => log(name))
      return logged(7)
    },
    async millrace({ mill, work, log, logged }) {
      for (const priority of [7, 6, 5, 5, 5, 5, 5] as const)
        await mill.enqueue(job, { name: `${priority - 5}` }, priority === 5 ? {} : { priority })
      await work(job, ({ name }) => log(name), { fairness: 'strict' })
      return logged(7)
    },
    same: ['0', '0', '0', '0', '0', '1', '2'],
  },
  {
    title: 'removeOnComplete deletes a record at once, and keep at the next cleanup',
    rows: ['`removeOnComplete`, `removeOnFail`: `true`'],
    async peer({ queue, work, untilState }) {
      const { id } = await queue.add('job', {}, { removeOnComplete: true })
      const next = await queue.add('job', {})
      work(() => {})
      await untilState(next.id, 'completed')
      return queue.getJobState(id)
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const { id } = await mill.enqueue(job, { name: 'a' }, { keep: { completed: 0 } })
      await mill.drain(succeeding)
      const state = await stateOf(mill, id)
      mill.advance('2m')
      await untilDeleted(mill, id)
      return state
    },
    differs: {
      stated: 'Records remain for a few minutes',
      peer: 'unknown',
      millrace: 'completed',
    },
  },
  {
    title: 'a record that is older than its age is deleted',
    rows: ['with `{ age }` in seconds, or a count'],
    async peer({ queue, work, untilState }) {
      const options = { removeOnFail: { age: 1 } }
      const old = await queue.add('job', {}, options)
      work(() => Promise.reject(new Error('broken')))
      // Only the end of another job deletes records.
      await until(async () => {
        await untilState((await queue.add('job', {}, { ...options, delay: 500 })).id, 'failed')
        return (await queue.getJob(old.id)) === undefined
      })
      return 'deleted'
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const { id } = await mill.enqueue(
        job,
        { name: 'a' },
        { keep: { dead: '1s' }, retry: { failures: 1 } },
      )
      await mill.drain(failing(job))
      mill.advance('2m')
      await untilDeleted(mill, id)
      return 'deleted'
    },
    same: 'deleted',
  },
  {
    title: 'a number is a count of records, and a duration in Millrace',
    rows: ['with `{ age }` in seconds, or a count'],
    async peer({ queue, work, untilState }) {
      const added = await queue.addBulk(
        named('a', 'b', 'c').map((data) => ({ name: 'job', data, opts: { removeOnComplete: 2 } })),
      )
      work(() => {})
      await untilState(added[2].id, 'completed')
      return queue.getCompletedCount()
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const added = await mill.enqueueMany(job, named('a', 'b', 'c'), { keep: { completed: 2 } })
      await mill.drain(succeeding)
      mill.advance('2m')
      await untilDeleted(mill, added[0]?.id ?? '')
      return (await mill.jobs.list().page()).items.length
    },
    differs: { stated: 'never a count', peer: 2, millrace: 0 },
  },
  {
    title: 'a completed job is kept by default',
    rows: ['Completed jobs, by default'],
    async peer({ queue, work, untilState }) {
      const { id } = await queue.add('job', {})
      work(() => {})
      await untilState(id, 'completed')
      return queue.getJobState(id)
    },
    async millrace({ mill, work }) {
      const { id } = await mill.enqueue(job, { name: 'a' })
      await work(job, () => {})
      await mill.jobs.wait(id)
      return stateOf(mill, id)
    },
    same: 'completed',
  },
  {
    title: 'progress is visible while a job runs, and afterwards',
    rows: ['`updateProgress`'],
    async peer({ queue, work, hold, logged, release, untilState }) {
      const { id } = await queue.add('job', {})
      work(async (job) => job.updateProgress(PROGRESS).then(() => hold('run')))
      await logged(1)
      const during = (await queue.getJob(id)).progress
      release()
      await untilState(id, 'completed')
      return [during, (await queue.getJob(id)).progress]
    },
    async millrace({ mill, work, hold, release }) {
      const { id } = await mill.enqueue(job, { name: 'a' })
      await work(
        job,
        (_, run) => (run.progress(PROGRESS.done, PROGRESS.total, PROGRESS.message), hold('run')),
      )
      const during = await until(async () => progressOf(await mill.jobs.get(id)))
      release()
      await mill.jobs.wait(id)
      return [during, progressOf(await mill.jobs.get(id))]
    },
    same: [PROGRESS, PROGRESS],
  },
  {
    title: 'a parent runs after its children, and can read their results',
    rows: ['flows'],
    async peer({ queue, create, work, log, logged }) {
      const children = named('a', 'b').map((data) => ({
        name: 'other',
        queueName: queue.name,
        data,
      }))
      await create('FlowProducer').add({ name: 'job', queueName: queue.name, children })
      work(async (job) => {
        if (job.name === 'other') return job.data.name.toUpperCase()
        return log(
          Object.values(await job.getChildrenValues())
            .map(String)
            .toSorted(),
        )
      })
      return logged(1)
    },
    async millrace({ mill, work, log, logged }) {
      const child = defineJob('other', { input, result: typed<string>() })
      await mill.enqueue(job, { name: 'parent' })
      await work(child, ({ name }) => name.toUpperCase())
      await work(job, async (_, run) => {
        log(
          await Promise.all(
            named('a', 'b').map((data) => run.call(child, data, { name: data.name })),
          ),
        )
      })
      return logged(1)
    },
    same: [['A', 'B']],
  },
  {
    title: 'a parent waits for a failed child, whereas run.call throws',
    rows: ['flows'],
    async peer({ queue, create, work, untilState }) {
      const flow = {
        name: 'job',
        queueName: queue.name,
        children: [{ name: 'other', queueName: queue.name }],
      }
      const { job, children } = await create('FlowProducer').add(flow)
      work(() => Promise.reject(new Error('broken')))
      await untilState(children[0].job.id, 'failed')
      return job.getState()
    },
    async millrace({ mill, work }) {
      const retry = { failures: 1 }
      const { id } = await mill.enqueue(job, { name: 'parent' }, { retry })
      await work(other, () => new Error('broken'))
      await work(job, (data, run) => run.call(other, data, { retry }))
      return (await mill.jobs.wait(id)).state
    },
    differs: {
      stated: 'Both throw if a child is dead',
      peer: 'waiting-children',
      millrace: 'dead',
    },
  },
]
