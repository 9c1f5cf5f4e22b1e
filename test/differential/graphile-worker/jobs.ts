import { defineHandlers, defineJob } from 'millrace'
import { runSql } from '../../support/sql.ts'
import { failing, pending, retryDelays, stateOf, untilDeleted } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { rollBackAndCommit } from '../transactions.ts'
import { inHours, input, MONDAY, named } from '../values.ts'
import type { Named } from '../values.ts'
import type { GraphileSide } from './side.ts'

const job = defineJob('job', { input })
const other = defineJob('other', { input })
const serial = defineJob('job', {
  input,
  queue: 'accounts',
  limits: { perGroup: { concurrency: 1 } },
})

/** Fails a job until it has no attempts left, and returns the delay after each in seconds. */
async function graphileDelays(
  { url, utils, runOnce }: GraphileSide,
  spec: object,
): Promise<number[]> {
  const { id } = await utils.addJob('job', {}, spec)
  const delays: number[] = []
  for (;;) {
    // The delay counts from `run_at` if that is in the future, so it does not depend on the clock.
    await runOnce(async (_, { query }) => {
      await query('update graphile_worker._private_jobs set run_at = $1', [MONDAY])
      throw new Error('broken')
    })
    const [row] = await runSql(
      url,
      'select run_at, attempts = max_attempts as is_last from graphile_worker.jobs',
    )
    if (row?.['is_last'] === true) return delays
    delays.push(threeDigits((Number(row?.['run_at']) - +MONDAY) / 1_000))
    await utils.rescheduleJobs([id], { runAt: new Date(0) })
  }
}

export const jobs: readonly Scenario<GraphileSide>[] = [
  {
    title: 'a task gets the payloads of its jobs once, in the order of adding',
    rows: ['a task, its payload', '`addJob`, `addJobs`'],
    async peer({ utils, run, log, logged }) {
      await utils.addJob('other', { name: 'other' })
      await utils.addJob('job', { name: 'a' })
      await utils.addJobs([{ identifier: 'job', payload: { name: 'b' } }])
      await run((payload) => log(payload))
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueue(other, { name: 'other' })
      await mill.enqueue(job, { name: 'a' })
      await mill.enqueueMany(job, named('b'))
      await work(job, (input) => log(input))
      return logged(2)
    },
    same: named('a', 'b'),
  },
  {
    title: 'a job that SQL adds in a transaction exists only after the commit',
    rows: ['`add_job` in a transaction', 'Enqueue in your transaction'],
    async peer({ url, stored }) {
      await rollBackAndCommit(url, (client, name) =>
        client.query("select graphile_worker.add_job('job', $1)", [{ name }]),
      )
      return stored()
    },
    async millrace({ url, mill }) {
      await rollBackAndCommit(url, (client, name) =>
        client.query("select millrace.enqueue('job', $1)", [{ name }]),
      )
      return pending(mill)
    },
    same: [[{ name: 'committed' }, 0]],
  },
  {
    title: 'a job that a task has added stays if the task then fails',
    rows: ['`helpers.addJob`'],
    async peer({ utils, run, log, fail, logged }) {
      await utils.addJob('job', { name: 'first' }, { maxAttempts: 1 })
      await run(async ({ name }, { addJob }) => {
        if (name === 'next') return log(name)
        await addJob('job', { name: 'next' })
        return fail(name)
      })
      return logged(2)
    },
    async millrace({ mill, work, log, fail, logged }) {
      await mill.enqueue(job, { name: 'first' }, { retry: { failures: 1 } })
      await work(job, async ({ name }, run) => {
        if (name === 'next') return log(name)
        await mill.enqueue(job, { name: 'next' })
        await run.enqueue(job, { name: 'dropped with the failed run' })
        return fail(name)
      })
      return logged(2)
    },
    same: ['first', 'next'],
  },
  {
    title: 'a job does not run before runAt',
    rows: ['`runAt`'],
    async peer({ utils, runOnce, stored }) {
      await utils.addJob('job', { name: 'a' }, { runAt: inHours(2) })
      await runOnce(() => {})
      return stored()
    },
    async millrace({ mill }) {
      await mill.enqueue(job, { name: 'a' }, { at: inHours(2) })
      await mill.claim({ kinds: [job] })
      return pending(mill)
    },
    same: [[{ name: 'a' }, 2]],
  },
  {
    title: 'no job starts while one with a better priority waits',
    rows: ['`priority`, smallest first', 'Priority'],
    async peer({ utils, run, log, logged }) {
      for (const priority of [1, 0, -1, -1, -1, -1, -1])
        await utils.addJob('job', { name: `${priority}` }, { priority })
      await run(({ name }) => log(name))
      return logged(7)
    },
    async millrace({ mill, work, log, logged }) {
      for (const priority of [6, 5, 4, 4, 4, 4, 4] as const)
        await mill.enqueue(job, { name: `${priority - 5}` }, { priority })
      await work(job, ({ name }) => log(name), { fairness: 'strict' })
      return logged(7)
    },
    same: ['-1', '-1', '-1', '-1', '-1', '0', '1'],
  },
  {
    title: 'maxAttempts counts the first run',
    rows: ['`maxAttempts: 3`'],
    peer: async (side) => (await graphileDelays(side, { maxAttempts: 3 })).length + 1,
    async millrace({ frozen }) {
      return (
        (await retryDelays(await frozen(), defineJob('job', { retry: { failures: 3 } }))).length + 1
      )
    },
    same: 3,
  },
  {
    title: 'by default a job has 25 attempts, with delays that grow to six hours',
    rows: ['retry delay', 'Default attempts'],
    peer: (side) => graphileDelays(side, {}),
    async millrace({ frozen }) {
      const backoff = {
        type: 'exponential',
        base: 2_718,
        factor: Math.E,
        cap: '367m',
        jitter: 0,
      } as const
      const delays = await retryDelays(
        await frozen(),
        defineJob('job', { retry: { failures: 25, backoff } }),
      )
      return delays.map(threeDigits)
    },
    same: [
      2.72,
      7.39,
      20.1,
      54.6,
      148,
      403,
      1_100,
      2_980,
      8_100,
      ...Array<number>(15).fill(22_000),
    ],
  },
  {
    title: 'a job that failed for good stays, and can be run again',
    rows: ['permanently failed jobs'],
    async peer({ utils, runOnce, log, fail, logged }) {
      const { id } = await utils.addJob('job', {}, { maxAttempts: 1 })
      await runOnce(() => fail('failed'))
      await utils.rescheduleJobs([id], { runAt: new Date(0) })
      await runOnce(() => log('without attempts'))
      await utils.rescheduleJobs([id], { maxAttempts: 2 })
      await runOnce(() => log('again'))
      return logged(2)
    },
    async millrace({ frozen, log, fail, logged }) {
      const mill = await frozen()
      const retry = { failures: 1 }
      const { id } = await mill.enqueue(job, { name: 'a' }, { retry, keep: { dead: 'forever' } })
      await mill.drain(defineHandlers().handle(job, () => fail('failed')))
      const byDefault = await mill.enqueue(job, { name: 'b' }, { retry })
      await mill.drain(failing(job))
      mill.advance('31d')
      await untilDeleted(mill, byDefault.id)
      await mill.jobs.retry(id)
      await mill.drain(defineHandlers().handle(job, () => log('again')))
      return logged(2)
    },
    same: ['failed', 'again'],
  },
  {
    title: 'a completed job is deleted, and is kept in Millrace',
    rows: ['Completed jobs, by default'],
    async peer({ utils, runOnce, stored }) {
      await utils.addJob('job')
      await runOnce(() => {})
      return (await stored()).length === 0 ? 'gone' : 'kept'
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const { id } = await mill.enqueue(job, { name: 'a' })
      await mill.drain(defineHandlers().handle(job, () => {}))
      return stateOf(mill, id)
    },
    differs: { stated: 'kept 7 days', peer: 'gone', millrace: 'completed' },
  },
  {
    title: 'a named queue runs one job at a time in all workers, beside other queues',
    rows: ['`queueName`', 'Jobs in one queue', 'Global concurrency'],
    async peer({ utils, run, hold, sorted, release }) {
      for (const name of ['a', 'a', 'b', 'b'])
        await utils.addJob('job', { name }, { queueName: name })
      for (const concurrency of [2, 2]) await run(({ name }) => hold(name), { concurrency })
      const atOnce = await sorted(2)
      release()
      return [atOnce, await sorted(4)]
    },
    async millrace({ mill, work, hold, sorted, release }) {
      await mill.enqueueMany(serial, named('a', 'a', 'b', 'b'), ({ name }) => ({ group: name }))
      for (const concurrency of [2, 2])
        await work(serial, ({ name }) => hold(name), { concurrency })
      const atOnce = await sorted(2)
      release()
      return [atOnce, await sorted(4)]
    },
    same: [
      ['a', 'b'],
      ['a', 'a', 'b', 'b'],
    ],
  },
  {
    title: 'a job that is due later or waits for a retry does not block its named queue',
    rows: ['`queueName`'],
    async peer({ utils, run, log, fail, logged }) {
      await utils.addJob('job', { name: 'later' }, { queueName: 'a', runAt: inHours(1) })
      for (const data of named('bad', 'next')) await utils.addJob('job', data, { queueName: 'a' })
      await run(async ({ name }, { query, job }) => {
        if (name !== 'bad') return log(name)
        await query('update graphile_worker._private_jobs set run_at = $1 where id = $2', [
          MONDAY,
          job.id,
        ])
        return fail(name)
      })
      return logged(2)
    },
    async millrace({ mill, work, log, fail, logged }) {
      await mill.enqueue(serial, { name: 'later' }, { group: 'a', delay: '1h' })
      await mill.enqueueMany(serial, named('bad', 'next'), {
        group: 'a',
        retry: { backoff: { type: 'fixed', base: '1h' } },
      })
      await work(serial, ({ name }) => (name === 'bad' ? fail(name) : log(name)))
      return logged(2)
    },
    same: ['bad', 'next'],
  },
  {
    title: 'a worker leaves jobs with a forbidden flag to another worker',
    rows: ['`flags`, `forbiddenFlags`'],
    async peer({ utils, run, log, logged }) {
      await utils.addJob('job', { name: 'flagged' }, { flags: ['gpu'] })
      await utils.addJob('job', { name: 'plain' })
      await run(({ name }) => log(`first: ${name}`), { forbiddenFlags: ['gpu'] })
      await logged(1)
      await run(({ name }) => log(`second: ${name}`))
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueue(job, { name: 'flagged' }, { queue: 'gpu' })
      await mill.enqueue(job, { name: 'plain' })
      await work(job, ({ name }) => log(`first: ${name}`), { queues: ['default'] })
      await logged(1)
      await work(job, ({ name }) => log(`second: ${name}`), { queues: ['default', 'gpu'] })
      return logged(2)
    },
    same: ['first: plain', 'second: flagged'],
  },
  {
    title: 'only the entries of a batch that failed run again',
    rows: ['batch jobs', 'Batch handlers'],
    async peer({ utils, run, log, logged }) {
      await utils.addJob('job', named('a', 'bad', 'c'), { maxAttempts: 2 })
      await run((entries: Named[]) => {
        log(entries.map(({ name }) => name))
        return entries.map(rejectBad)
      })
      return logged(2)
    },
    async millrace({ mill, log, logged }) {
      await mill.enqueueMany(job, named('a', 'bad', 'c'), { retry: { failures: 2 } })
      const worker = mill.worker().handleMany(
        job,
        (entries) => {
          log(entries.map(({ input }) => input.name))
          return entries.map(({ input }) => rejectBad(input))
        },
        { size: 3 },
      )
      await worker.start()
      return logged(2)
    },
    same: [['a', 'bad', 'c'], ['bad']],
  },
]

function threeDigits(value: number): number {
  return Number(value.toPrecision(3))
}

async function rejectBad({ name }: Named): Promise<void> {
  if (name === 'bad') throw new Error('broken')
}
