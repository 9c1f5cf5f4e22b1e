import { defineJob, jsonOf } from 'millrace'
import { runSql } from '../../support/sql.ts'
import { pending } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { inHours, input, MONDAY } from '../values.ts'
import type { GraphileSide } from './side.ts'

const job = defineJob('job', { input })

export const operations: readonly Scenario<GraphileSide>[] = [
  {
    title: 'a Date in the payload reaches the task as text',
    rows: ['a `Date` in the payload'],
    async peer({ utils, run, log, logged }) {
      await utils.addJob('job', { at: MONDAY })
      await run(log)
      return logged(1)
    },
    async millrace({ mill, work, log, logged }) {
      const kind = defineJob('job', { input: jsonOf<{ at: Date }>() })
      await mill.enqueue(kind, { at: MONDAY })
      await work(kind, log)
      return logged(1)
    },
    same: [{ at: MONDAY.toISOString() }],
  },
  {
    title: 'a task sees its attempt, its limit and its key',
    rows: ['`helpers.job`: `attempts`, `max_attempts`, `key`'],
    async peer({ utils, run, fail, logged }) {
      await utils.addJob('job', {}, { maxAttempts: 2, jobKey: 'key' })
      await run((_, { job }) => fail([job.attempts, job.max_attempts, job.key]))
      return logged(2)
    },
    async millrace({ mill, work, fail, logged }) {
      await mill.enqueue(job, { name: 'a' }, { retry: { failures: 2 }, dedup: 'key' })
      await work(job, (_, run) => fail([run.failures + 1, run.failureLimit, run.dedupKey]))
      return logged(2)
    },
    same: [
      [1, 2, 'key'],
      [2, 2, 'key'],
    ],
  },
  {
    title: 'runOnce runs the due jobs and those that they add, and leaves later ones',
    rows: ['`runOnce`, `--once`'],
    async peer({ utils, runOnce, stored, log, logged }) {
      await utils.addJob('job', { name: 'later' }, { runAt: inHours(1) })
      await utils.addJob('job', { name: 'first' })
      await runOnce(async ({ name }, { addJob }) => {
        log(name)
        if (name === 'first') await addJob('job', { name: 'next' })
      })
      log('returned')
      return [await logged(3), await stored()]
    },
    async millrace({ mill, log, logged }) {
      await mill.enqueue(job, { name: 'later' }, { delay: '1h' })
      await mill.enqueue(job, { name: 'first' })
      const worker = mill.worker().handle(job, async ({ name }) => {
        log(name)
        if (name === 'first') await mill.enqueue(job, { name: 'next' })
      })
      await worker.run({ until: 'idle' })
      log('returned')
      return [await logged(3), await pending(mill)]
    },
    same: [['first', 'next', 'returned'], [[{ name: 'later' }, 1]]],
  },
  {
    title: 'runOnce ignores the crontab, whereas Millrace fires due schedules',
    rows: ['`runOnce`, `--once`'],
    async peer({ url, runOnce, log, logged }) {
      await runSql(
        url,
        "insert into graphile_worker._private_known_crontabs (identifier, known_since) values ('job', $1)",
        [inHours(-2)],
      )
      await runOnce(() => log('fired'), { crontab: '0 * * * * job ?fill=1h' })
      return logged(0)
    },
    async millrace({ frozen, log, logged }) {
      const mill = await frozen()
      await mill.schedule('job', { every: '1h', kind: job, overlap: 'allow', input: { name: 'a' } })
      mill.advance('2h')
      await mill
        .worker()
        .handle(job, () => log('fired'))
        .run({ until: 'idle' })
      return logged(1)
    },
    differs: { stated: 'also fires due schedules', peer: [], millrace: ['fired'] },
  },
  {
    title: 'remove_job deletes the waiting job of a key',
    rows: ['`remove_job`'],
    async peer({ url, utils, stored }) {
      for (const name of ['a', 'b']) await utils.addJob('job', { name }, { jobKey: name })
      await runSql(url, "select graphile_worker.remove_job('a')")
      return stored()
    },
    async millrace({ mill }) {
      for (const name of ['a', 'b']) await mill.enqueue(job, { name }, { dedup: name })
      await mill.jobs.remove({ kind: job, dedupKey: 'a', state: 'pending' })
      return pending(mill)
    },
    same: [[{ name: 'b' }, 0]],
  },
  {
    title: 'rescheduleJobs changes the time and the priority of a waiting job',
    rows: ['`rescheduleJobs`'],
    async peer({ utils, stored }) {
      const { id } = await utils.addJob('job', { name: 'a' })
      const [{ priority }] = await utils.rescheduleJobs([id], { runAt: inHours(2), priority: 1 })
      return [await stored(), 5 + priority]
    },
    async millrace({ mill }) {
      const { id } = await mill.enqueue(job, { name: 'a' })
      await mill.jobs.reschedule([id], { at: inHours(2), priority: 6 })
      return [await pending(mill), (await mill.jobs.get(id))?.priority]
    },
    same: [[[{ name: 'a' }, 2]], 6],
  },
  {
    title: 'completeJobs deletes waiting jobs by their ids',
    rows: ['`completeJobs`'],
    async peer({ utils, stored }) {
      const { id } = await utils.addJob('job', { name: 'a' })
      await utils.addJob('job', { name: 'b' })
      await utils.completeJobs([id])
      return stored()
    },
    async millrace({ mill }) {
      const { id } = await mill.enqueue(job, { name: 'a' })
      await mill.enqueue(job, { name: 'b' })
      await mill.jobs.remove([id])
      return pending(mill)
    },
    same: [[{ name: 'b' }, 0]],
  },
]
