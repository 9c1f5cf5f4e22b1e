import { defineJob, jsonOf } from 'millrace'
import { until } from '../../support/until.ts'
import { dueInHours, stateOf } from '../outcomes.ts'
import { millPauseDuringRun, pauseDuringRun } from '../pausing.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, hoursUntil, input, MONDAY, named } from '../values.ts'
import type { Untyped } from '../values.ts'
import type { BullmqSide } from './side.ts'

const job = defineJob('job', { input, queue: 'job', keep: { completed: '7d' } })
const NOW = { block: false }

function bulk(...names: string[]): object[] {
  return named(...names).map((data) => ({ name: 'job', data }))
}

export const operations: readonly Scenario<BullmqSide>[] = [
  {
    title: 'a Date in the data reaches the handler as text',
    rows: ['a `Date` in `data`'],
    async peer({ queue, work }) {
      await queue.add('job', { at: MONDAY })
      return (await work(null).getNextJob('token')).data
    },
    async millrace({ mill }) {
      const kind = defineJob('job', { input: jsonOf<{ at: Date }>() })
      await mill.enqueue(kind, { at: MONDAY })
      return (await mill.claim({ kinds: [kind] }))[0]?.input
    },
    same: { at: MONDAY.toISOString() },
  },
  {
    title: 'a handler sees its failed attempts, its limit and when its job was added',
    rows: ['`attemptsMade`, `opts.attempts`, `timestamp`'],
    async peer({ queue, work, fail, logged }) {
      await queue.add('job', {}, { attempts: 2 })
      work(({ attemptsMade, opts, timestamp }) =>
        fail([
          attemptsMade,
          opts.attempts,
          attemptsMade + 1 === opts.attempts,
          hoursUntil(timestamp),
        ]),
      )
      return logged(2)
    },
    async millrace({ mill, work, fail, logged }) {
      await mill.enqueue(job, { name: 'a' }, { retry: { failures: 2 } })
      await work(job, (_, run) =>
        fail([run.failures, run.failureLimit, run.isLastAttempt, hoursUntil(run.createdAt)]),
      )
      return logged(2)
    },
    same: [
      [0, 2, false, 0],
      [1, 2, true, 0],
    ],
  },
  {
    title: 'the log of a job can be read while it runs, and keeps the lines of all attempts',
    rows: ['`job.log`, `getJobLogs`'],
    async peer({ queue, work, hold, fail, logged, release, untilState }) {
      const { id } = await queue.add('job', {}, { attempts: 2 })
      work(async (job) => {
        await job.log(`attempt ${job.attemptsMade}`)
        await (job.attemptsMade === 0 ? fail('run') : hold('run'))
        await job.log('done')
      })
      await logged(2)
      const during = (await queue.getJobLogs(id)).logs
      release()
      await untilState(id, 'completed')
      return [during, (await queue.getJobLogs(id)).logs]
    },
    async millrace({ mill, work, hold, fail, release }) {
      const { id } = await mill.enqueue(job, { name: 'a' })
      await work(job, async (_, run) => {
        run.log(`attempt ${run.failures}`)
        await (run.failures === 0 ? fail('run') : hold('run'))
        run.log('done')
      })
      const lines = async () => (await mill.jobs.log(id).page()).items.map(({ text }) => text)
      await until(async () => (await lines()).length > 1)
      const during = await lines()
      release()
      await mill.jobs.wait(id)
      // A run waits only briefly for its lines, so on a slow machine they may follow its end.
      await until(async () => (await lines()).length > 2)
      return [during, await lines()]
    },
    same: [
      ['attempt 0', 'attempt 1'],
      ['attempt 0', 'attempt 1', 'done'],
    ],
  },
  {
    title: 'a queue counts its jobs in each state',
    rows: ['`getJobCounts`'],
    async peer({ queue, work }) {
      await queue.addBulk(bulk('completed', 'failed', 'active', 'waiting', 'waiting'))
      await queue.add('job', {}, { delay: HOUR_MS })
      const worker = work(null)
      await (await worker.getNextJob('token', NOW)).moveToCompleted(null, 'token', false)
      await (await worker.getNextJob('token', NOW)).moveToFailed(new Error('broken'), 'token')
      await worker.getNextJob('token', NOW)
      return queue.getJobCounts('waiting', 'delayed', 'active', 'failed', 'completed')
    },
    async millrace({ mill }) {
      await mill.enqueue(defineJob('other'))
      await mill.enqueueMany(job, named('completed', 'failed', 'active', 'waiting', 'waiting'))
      await mill.enqueue(job, { name: 'delayed' }, { delay: '1h' })
      const [first, second] = await mill.claim({ kinds: [job], limit: 3 })
      await first?.complete()
      await second?.fail(new Error('broken'))
      const { total } = await mill.jobs.stats({ queue: 'job' })
      return {
        waiting: total.due.value,
        delayed: total.scheduled.value + total.retrying.value,
        active: total.running,
        failed: total.dead.value,
        completed: (await mill.jobs.count({ queue: 'job', state: 'completed' })).value,
      }
    },
    same: { waiting: 2, delayed: 1, active: 1, failed: 1, completed: 1 },
  },
  {
    title: 'a page of waiting jobs is found by its position, newest first',
    rows: ['`getJobs(types, start, end)`'],
    async peer({ queue }) {
      await queue.addBulk(bulk('a', 'b', 'c', 'd', 'e'))
      return (await queue.getJobs(['waiting'], 1, 2)).map(({ data }: Untyped) => data)
    },
    async millrace({ mill }) {
      await mill.enqueueMany(job, named('a', 'b', 'c', 'd', 'e'))
      const { items } = await mill.jobs
        .list({ queue: 'job', waiting: 'due' }, { offset: 1, limit: 2 })
        .page()
      return items.map(({ input }) => input)
    },
    same: named('d', 'c'),
  },
  {
    title: 'remove deletes waiting and finished jobs, and leaves a running one',
    rows: ['`job.remove`, `queue.remove`'],
    async peer({ queue, work }) {
      const ids = (await queue.addBulk(bulk('a', 'b', 'c'))).map(({ id }: Untyped) => id)
      const worker = work(null)
      await (await worker.getNextJob('token', NOW)).moveToCompleted(null, 'token', false)
      await worker.getNextJob('token', NOW)
      const removed = []
      for (const id of ids)
        removed.push([await queue.remove(id), (await queue.getJob(id)) === undefined])
      return removed
    },
    async millrace({ mill }) {
      const ids = (await mill.enqueueMany(job, named('a', 'b', 'c'))).map(({ id }) => id)
      const handles = await mill.claim({ kinds: [job], limit: 2 })
      await handles.find(({ id }) => id === ids[0])?.complete()
      const removed = []
      for (const id of ids)
        removed.push([(await mill.jobs.remove(id)).applied, (await stateOf(mill, id)) === 'gone'])
      return removed
    },
    same: [
      [1, true],
      [0, false],
      [1, true],
    ],
  },
  {
    title: 'removing a job frees its jobId',
    rows: ['`job.remove`, `queue.remove`'],
    async peer({ queue }) {
      await (await queue.add('job', { name: 'a' }, { jobId: 'key' })).remove()
      await queue.add('job', { name: 'b' }, { jobId: 'key' })
      return (await queue.getJob('key')).data
    },
    async millrace({ mill }) {
      const dedup = { key: 'key', scope: 'record' } as const
      await mill.enqueue(job, { name: 'a' }, { dedup })
      await mill.jobs.remove({ kind: job, dedupKey: 'key' })
      return (await mill.jobs.get((await mill.enqueue(job, { name: 'b' }, { dedup })).id))?.input
    },
    same: { name: 'b' },
  },
  {
    title: 'drain deletes the due jobs, and the delayed ones only on request',
    rows: ['`queue.drain()`, `drain(true)`'],
    async peer({ queue }) {
      await queue.addBulk(bulk('a', 'b'))
      await queue.add('job', {}, { delay: HOUR_MS })
      await queue.drain()
      const left = await queue.count()
      await queue.drain(true)
      return [left, await queue.count()]
    },
    async millrace({ mill }) {
      await mill.enqueueMany(job, named('a', 'b'))
      await mill.enqueue(job, { name: 'c' }, { delay: '1h' })
      await mill.jobs.remove({ queue: 'job', waiting: 'due' })
      const left = await mill.jobs.count({ queue: 'job' })
      await mill.jobs.remove({ queue: 'job', state: 'pending' })
      return [left.value, (await mill.jobs.count({ queue: 'job' })).value]
    },
    same: [1, 0],
  },
  {
    title: 'a delayed job can be postponed, and promoted',
    rows: ['`changeDelay`, `promote`'],
    async peer({ queue, work, log, logged }) {
      const added = await queue.add('job', {}, { delay: HOUR_MS })
      work(() => log('run'))
      await added.changeDelay(3 * HOUR_MS)
      log((await queue.getJob(added.id)).delay / HOUR_MS)
      await added.promote()
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      const { id } = await mill.enqueue(job, { name: 'a' }, { delay: '1h' })
      await work(job, () => log('run'))
      await mill.jobs.reschedule(id, { delay: '3h' })
      log(await dueInHours(mill, id))
      await mill.jobs.reschedule(id, { delay: 0 })
      return logged(2)
    },
    same: [3, 'run'],
  },
  {
    title: 'retry gives a failed job one more run, and all its attempts in Millrace',
    rows: ['`job.retry`'],
    async peer({ queue, work, fail, logged, untilState }) {
      const added = await queue.add('job', {}, { attempts: 2 })
      work(() => fail('run'))
      await untilState(added.id, 'failed')
      await added.retry()
      return (await logged(3)).length
    },
    async millrace({ mill, work, fail, logged }) {
      const { id } = await mill.enqueue(job, { name: 'a' }, { retry: { failures: 2 } })
      await work(job, () => fail('run'))
      await mill.jobs.wait(id)
      await mill.jobs.retry(id)
      return (await logged(4)).length
    },
    differs: { stated: 'restores all attempts, not just one', peer: 3, millrace: 4 },
  },
  {
    title: 'a paused queue accepts jobs, and starts them when it is resumed',
    rows: ['`queue.pause`, `resume`'],
    async peer({ queue, work, log, logged }) {
      await queue.pause()
      await queue.add('job', {})
      work(() => log('run'))
      await logged(0)
      log('resumed')
      await queue.resume()
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.queues.pause('job')
      await mill.enqueue(job, { name: 'a' })
      await work(job, () => log('run'))
      await logged(0)
      log('resumed')
      await mill.queues.resume('job')
      return logged(2)
    },
    same: ['resumed', 'run'],
  },
  {
    title: 'pausing a worker waits for the running job, and no other starts until it is resumed',
    rows: ['`worker.pause`, `resume`'],
    async peer(side) {
      await side.queue.addBulk(bulk('a', 'b'))
      return pauseDuringRun(
        side,
        side.work(({ data }) => side.hold(data.name)),
      )
    },
    millrace: millPauseDuringRun,
    same: ['a', 'released', 'paused', 'resumed', 'b'],
  },
  {
    title: 'a running worker takes a higher concurrency',
    rows: ['`worker.concurrency = n`'],
    async peer({ queue, work, hold, log, sorted }) {
      const worker = work(({ data }) => (data.name === 'first' ? log('first') : hold(data.name)))
      await worker.waitUntilReady()
      worker.concurrency = 3
      await queue.addBulk(bulk('first', 'a', 'b', 'c', 'd'))
      return sorted(4)
    },
    async millrace({ mill, work, hold, log, sorted }) {
      const worker = await work(job, ({ name }) => (name === 'first' ? log('first') : hold(name)))
      worker.set({ concurrency: 3 })
      await mill.enqueueMany(job, named('first', 'a', 'b', 'c', 'd'))
      return sorted(4)
    },
    same: ['a', 'b', 'c', 'first'],
  },
]
