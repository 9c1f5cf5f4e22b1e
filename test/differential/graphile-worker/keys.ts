import { defineHandlers, defineJob, typed } from 'millrace'
import type { EnqueueOptions, JobKind } from 'millrace'
import type { MillraceSide } from '../millrace-side.ts'
import type { Observer } from '../observer.ts'
import { failing, pending } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { inHours, input } from '../values.ts'
import type { GraphileSide } from './side.ts'

const job = defineJob('job', { input })
const keeping = defineJob('job', { input, merge: 'keep' })
const REPLACE = { key: 'key', due: 'new' } as const
const LIVE = { key: 'key', scope: 'live' } as const

/** Adds a job of one key for each number of hours, and returns the stored jobs after each call. */
async function graphileAdds(
  { utils, stored }: GraphileSide,
  jobKeyMode: string,
  hours: readonly number[],
): Promise<unknown[]> {
  const states = []
  for (const hour of hours) {
    await utils.addJob(
      'job',
      { name: `${hour}` },
      { jobKey: 'key', jobKeyMode, runAt: inHours(hour) },
    )
    states.push(...(await stored()))
  }
  return states
}

async function millAdds(
  { mill }: MillraceSide,
  [kind, dedup]: Recipe,
  hours: readonly number[],
): Promise<unknown[]> {
  const states = []
  for (const hour of hours) {
    await mill.enqueue(kind, { name: `${hour}` }, { dedup, at: inHours(hour) })
    states.push(...(await pending(mill)))
  }
  return states
}

type Recipe = readonly [kind: JobKind, dedup: EnqueueOptions['dedup']]

/** Adds a job while one of its key runs, and returns all that run. */
async function graphileDuringRun(
  { utils, run, hold, logged, release }: GraphileSide & Observer,
  jobKeyMode: string,
  count: number,
): Promise<unknown[]> {
  await utils.addJob('job', { name: 'first' }, { jobKey: 'key', jobKeyMode })
  await run(({ name }) => hold(name))
  await logged(1)
  await utils.addJob('job', { name: 'second' }, { jobKey: 'key', jobKeyMode })
  release()
  return logged(count)
}

async function millDuringRun(
  { mill, work, hold, logged, release }: MillraceSide & Observer,
  [kind, dedup]: Recipe,
  count: number,
): Promise<unknown[]> {
  await mill.enqueue(kind, { name: 'first' }, { dedup })
  await work(job, ({ name }) => hold(name))
  await logged(1)
  await mill.enqueue(kind, { name: 'second' }, { dedup })
  release()
  return logged(count)
}

export const keys: readonly Scenario<GraphileSide>[] = [
  {
    title: 'jobKey replaces the payload and the time of the waiting job, also with a later one',
    rows: ['`jobKey`'],
    peer: (side) => graphileAdds(side, 'replace', [2, 3, 1]),
    millrace: (side) => millAdds(side, [job, REPLACE], [2, 3, 1]),
    same: [
      [{ name: '2' }, 2],
      [{ name: '3' }, 3],
      [{ name: '1' }, 1],
    ],
  },
  {
    title: 'jobKey adds a job while one of its key runs',
    rows: ['`jobKey`'],
    peer: (side) => graphileDuringRun(side, 'replace', 2),
    millrace: (side) => millDuringRun(side, [job, REPLACE], 2),
    same: ['first', 'second'],
  },
  {
    title: 'a running job that jobKey has superseded is not retried',
    rows: ['`jobKey`'],
    async peer({ utils, runOnce, log, fail, logged }) {
      const { id } = await utils.addJob('job', { name: 'old' }, { jobKey: 'key' })
      await runOnce(async ({ name }) => {
        if (name === 'new') return log(name)
        await utils.addJob('job', { name: 'new' }, { jobKey: 'key' })
        return fail(name)
      })
      await utils.rescheduleJobs([id], { runAt: new Date(0) })
      await runOnce(({ name }) => log(name))
      return logged(2)
    },
    async millrace({ frozen, log, fail, logged }) {
      const mill = await frozen()
      await mill.enqueue(job, { name: 'old' }, { dedup: REPLACE })
      const handlers = defineHandlers().handle(job, async ({ name }, run) => {
        if (name === 'new' || run.failures > 0) return log(name)
        await mill.enqueue(job, { name: 'new' }, { dedup: REPLACE })
        return fail(name)
      })
      await mill.drain(handlers, { for: '1m' })
      return logged(2)
    },
    same: ['old', 'new'],
  },
  {
    title: 'jobKey replaces the priority, whereas Millrace keeps the better one',
    rows: ['`jobKey`'],
    async peer({ utils }) {
      await utils.addJob('job', {}, { jobKey: 'key', priority: -1 })
      return 5 + (await utils.addJob('job', {}, { jobKey: 'key', priority: 1 })).priority
    },
    async millrace({ mill }) {
      const { id } = await mill.enqueue(job, { name: 'a' }, { dedup: REPLACE, priority: 4 })
      await mill.enqueue(job, { name: 'b' }, { dedup: REPLACE, priority: 6 })
      return (await mill.jobs.get(id))?.priority
    },
    differs: { stated: 'the more urgent priority wins', peer: 6, millrace: 4 },
  },
  {
    title: 'a jobKey is unique among all tasks, and a dedup key within its kind',
    rows: ['`jobKey`'],
    async peer({ utils, stored }) {
      for (const task of ['job', 'other']) await utils.addJob(task, {}, { jobKey: 'key' })
      return (await stored()).length
    },
    async millrace({ mill }) {
      for (const kind of ['job', 'other'])
        await mill.enqueue(defineJob(kind), undefined, { dedup: REPLACE })
      return (await pending(mill)).length
    },
    differs: { stated: 'unique per kind', peer: 1, millrace: 2 },
  },
  {
    title: 'preserve_run_at keeps the first time, and dedup the earliest',
    rows: ["`jobKeyMode: 'preserve_run_at'`"],
    peer: (side) => graphileAdds(side, 'preserve_run_at', [2, 3, 1]),
    millrace: (side) => millAdds(side, [job, { key: 'key', due: 'earlier' }], [2, 3, 1]),
    differs: {
      stated: 'The earlier time wins',
      peer: [
        [{ name: '2' }, 2],
        [{ name: '3' }, 2],
        [{ name: '1' }, 2],
      ],
      millrace: [
        [{ name: '2' }, 2],
        [{ name: '3' }, 2],
        [{ name: '1' }, 1],
      ],
    },
  },
  {
    title: 'unsafe_dedupe leaves the waiting job as it is',
    rows: ["`jobKeyMode: 'unsafe_dedupe'`"],
    peer: (side) => graphileAdds(side, 'unsafe_dedupe', [2, 1]),
    millrace: (side) => millAdds(side, [keeping, LIVE], [2, 1]),
    same: [
      [{ name: '2' }, 2],
      [{ name: '2' }, 2],
    ],
  },
  {
    title: 'unsafe_dedupe drops a job while one of its key runs',
    rows: ["`jobKeyMode: 'unsafe_dedupe'`"],
    peer: (side) => graphileDuringRun(side, 'unsafe_dedupe', 1),
    millrace: (side) => millDuringRun(side, [keeping, LIVE], 1),
    same: ['first'],
  },
  {
    title: 'a job that failed for good blocks its key under unsafe_dedupe, and not in Millrace',
    rows: ["`jobKeyMode: 'unsafe_dedupe'`"],
    async peer({ utils, runOnce, fail, logged }) {
      for (const name of ['first', 'second']) {
        await utils.addJob(
          'job',
          {},
          { jobKey: 'key', jobKeyMode: 'unsafe_dedupe', maxAttempts: 1 },
        )
        await runOnce(() => fail(name))
      }
      return logged(1)
    },
    async millrace({ mill, work, fail, logged }) {
      await work(keeping, ({ name }) => fail(name))
      for (const name of ['first', 'second'])
        await mill.jobs.wait(
          (await mill.enqueue(keeping, { name }, { dedup: LIVE, retry: { failures: 1 } })).id,
        )
      return logged(2)
    },
    differs: {
      stated: 'A dead job releases its key',
      peer: ['first'],
      millrace: ['first', 'second'],
    },
  },
  {
    title: 'array payloads of one key are joined',
    rows: ['merged array payloads'],
    async peer({ utils, stored }) {
      for (const hour of [1, 2])
        await utils.addJob('job', [hour], { jobKey: 'key', runAt: inHours(hour) })
      return stored()
    },
    async millrace({ mill }) {
      const kind = defineJob('job', {
        input: typed<number[]>(),
        merge: (existing, incoming) => ({ input: [...existing.input, ...incoming.input] }),
      })
      for (const hour of [1, 2])
        await mill.enqueue(kind, [hour], { dedup: REPLACE, at: inHours(hour) })
      return pending(mill)
    },
    same: [[[1, 2], 2]],
  },
  {
    title: 'jobKey gives a job that waits for a retry the new payload, time and all attempts',
    rows: ['`jobKey`'],
    async peer({ utils, runOnce, log, logged }) {
      await utils.addJob('job', { name: 'old' }, { jobKey: 'key' })
      await runOnce(async (_, { query }) => {
        await query('update graphile_worker._private_jobs set run_at = $1', [inHours(1)])
        throw new Error('broken')
      })
      await utils.addJob('job', { name: 'new' }, { jobKey: 'key' })
      await runOnce(({ name }, { job }) => log([name, job.attempts]))
      return logged(1)
    },
    async millrace({ frozen, log, logged }) {
      const mill = await frozen()
      await mill.enqueue(job, { name: 'old' }, { dedup: REPLACE })
      await mill.drain(failing(job))
      await mill.enqueue(job, { name: 'new' }, { dedup: REPLACE })
      await mill.drain(
        defineHandlers().handle(job, ({ name }, run) => log([name, run.failures + 1])),
      )
      return logged(1)
    },
    same: [['new', 1]],
  },
]
