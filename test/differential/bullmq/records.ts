import { defineJob } from 'millrace'
import type { JobFilter } from 'millrace'
import { stateOf } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, hoursUntil, inHours, input, named } from '../values.ts'
import type { BullmqSide } from './side.ts'

const job = defineJob('job', { input, queue: 'job' })
const dedup = { key: 'key', scope: 'record' } as const
const keep = { completed: '7d' } as const

export const records: readonly Scenario<BullmqSide>[] = [
  {
    title: 'a handler sees the priority, the due time and the key of its job',
    rows: ['`priority`, `timestamp + delay`, `opts.jobId`'],
    async peer({ queue, work, log, logged }) {
      await queue.add('job', {}, { priority: 2, jobId: 'key' })
      work(({ priority, timestamp, delay, opts }) =>
        log([5 + priority, hoursUntil(timestamp + delay), opts.jobId]),
      )
      return logged(1)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueue(job, { name: 'a' }, { priority: 7, dedup, keep })
      await work(job, (_, run) => log([run.priority, hoursUntil(run.dueAt), run.dedupKey]))
      return logged(1)
    },
    same: [[7, 0, 'key']],
  },
  {
    title: 'jobs are found by their ids, or by a jobId',
    rows: ['`getJob`'],
    async peer({ queue }) {
      const [a, , c] = await queue.addBulk(
        named('a', 'b', 'c').map((data) => ({ name: 'job', data })),
      )
      await queue.add('job', { name: 'd' }, { jobId: 'key' })
      return Promise.all([a.id, c.id, 'key'].map(async (id) => (await queue.getJob(id)).data))
    },
    async millrace({ mill }) {
      const ids = (await mill.enqueueMany(job, named('a', 'b', 'c'))).map(({ id }) => id)
      await mill.enqueue(job, { name: 'd' }, { dedup, keep })
      const find = async (filter: JobFilter) =>
        (await mill.jobs.list(filter, { order: 'oldest' }).page()).items.map(({ input }) => input)
      return [
        ...(await find({ id: ids.toSpliced(1, 1) })),
        ...(await find({ kind: job, dedupKey: 'key' })),
      ]
    },
    same: named('a', 'c', 'd'),
  },
  {
    title: 'clean deletes the jobs of one state that ended before a time',
    rows: ['`queue.clean(grace, 0, type)`'],
    async peer({ queue, work, untilState }) {
      const [good, bad] = [await queue.add('good', {}), await queue.add('bad', {})]
      work(({ name }) => name === 'bad' && Promise.reject(new Error('broken')))
      await untilState(bad.id, 'failed')
      const counts = []
      for (const grace of [HOUR_MS, -HOUR_MS])
        counts.push((await queue.clean(grace, 0, 'completed')).length)
      return [
        counts,
        await queue.getJob(good.id).then(Boolean),
        await queue.getJob(bad.id).then(Boolean),
      ]
    },
    async millrace({ mill, work }) {
      const added = await mill.enqueueMany(job, named('good', 'bad'), { retry: { failures: 1 } })
      await work(job, ({ name }) => (name === 'bad' ? new Error('broken') : undefined))
      for (const { id } of added) await mill.jobs.wait(id)
      const counts = []
      for (const finishedBefore of [inHours(-1), inHours(1)])
        counts.push(
          (await mill.jobs.remove({ queue: 'job', state: 'completed', finishedBefore })).applied,
        )
      return [
        counts,
        ...(await Promise.all(added.map(async ({ id }) => (await stateOf(mill, id)) !== 'gone'))),
      ]
    },
    same: [[0, 1], false, true],
  },
  {
    title: 'a job that has moved to another queue runs only there',
    rows: ['`remove`, then `add` to another queue'],
    async peer({ queue, create, work, log, logged }) {
      const added = await queue.add('job', { name: 'a' })
      const urgent = create('Queue', [`${queue.name}-urgent`])
      await added.remove()
      await urgent.add(added.name, added.data)
      work(({ data }) => log(`old ${data.name}`))
      create('Worker', [urgent.name, async ({ data }: typeof added) => log(`urgent ${data.name}`)])
      return logged(1)
    },
    async millrace({ mill, work, log, logged }) {
      const { id } = await mill.enqueue(job, { name: 'a' })
      await mill.jobs.reschedule(id, { queue: 'urgent' })
      await work(job, ({ name }) => log(`old ${name}`), { queues: ['job'] })
      await work(job, ({ name }) => log(`urgent ${name}`), { queues: ['urgent'] })
      return logged(1)
    },
    same: ['urgent a'],
  },
]
