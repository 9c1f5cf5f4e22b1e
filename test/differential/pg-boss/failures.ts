import { once } from 'node:events'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { EnqueueOptions, HookInput } from 'millrace'
import { failing, retryDelays, stateOf, untilDeleted } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, input } from '../values.ts'
import type { Named, Untyped } from '../values.ts'
import { bossState, drain, POLL, work } from './side.ts'
import type { FrozenBoss, PgBossSide } from './side.ts'

const job = defineJob('job', { input })
const succeeding = defineHandlers().handle(job, () => {})

/** Fails a job until it has no retries left, and returns the delay before each in seconds. */
async function bossDelays({ boss, clock }: FrozenBoss): Promise<number[]> {
  const id = await boss.send('job')
  const delays = []
  for (;;) {
    await boss.fetch('job')
    await boss.fail('job', id)
    const [{ state, startAfter }] = await boss.findJobs('job', { id })
    if (state === 'failed') return delays
    delays.push((startAfter - clock.now()) / 1_000)
    await clock.setTime(+startAfter + 1)
  }
}

/** Whether the delays are 1 to 2 hours, 2 to 4, and so on. */
function doubles(delays: readonly number[]): boolean[] {
  return delays.map((delay, index) => delay >= 3_600 * 2 ** index && delay <= 7_200 * 2 ** index)
}

export const failures: readonly Scenario<PgBossSide>[] = [
  {
    title: 'retryLimit does not count the first run',
    rows: ['`retryLimit: 2`'],
    peer: async ({ frozen }) => (await bossDelays(await frozen({ retryLimit: 2 }))).length + 1,
    async millrace({ frozen }) {
      const kind = defineJob('job', { retry: { failures: 3 } })
      return (await retryDelays(await frozen(), kind)).length + 1
    },
    same: 3,
  },
  {
    title: 'by default a failing job runs three times, and 50 times in Millrace',
    rows: ['Default attempts'],
    peer: async ({ frozen }) => (await bossDelays(await frozen())).length + 1,
    millrace: async ({ frozen }) =>
      (await retryDelays(await frozen(), defineJob('job'))).length + 1,
    differs: { stated: '| Default attempts | 50 |', peer: 3, millrace: 50 },
  },
  {
    title: 'retryDelay is the exact delay of each retry, also above an hour',
    rows: ['`retryDelay` (default 0)'],
    peer: async ({ frozen }) => bossDelays(await frozen({ retryDelay: 7_200 })),
    async millrace({ frozen }) {
      const backoff = { type: 'fixed', base: '2h', jitter: 0 } as const
      return retryDelays(await frozen(), defineJob('job', { retry: { failures: 3, backoff } }))
    },
    same: [7_200, 7_200],
  },
  {
    title: 'retryBackoff first waits between one delay and two, and then doubles that',
    rows: ['`retryBackoff`, `retryDelayMax`'],
    async peer({ frozen }) {
      return doubles(
        await bossDelays(await frozen({ retryLimit: 3, retryDelay: 3_600, retryBackoff: true })),
      )
    },
    async millrace({ frozen }) {
      const backoff = { type: 'exponential', base: '2h', cap: '1d' } as const
      const kind = defineJob('job', { retry: { failures: 4, backoff } })
      return doubles(await retryDelays(await frozen(), kind))
    },
    same: [true, true, true],
  },
  {
    title: 'a delay at retryDelayMax is exact, whereas jitter shortens one at the cap',
    rows: ['`retryBackoff`, `retryDelayMax`'],
    async peer({ frozen }) {
      const queue = { retryLimit: 6, retryDelay: 60, retryBackoff: true, retryDelayMax: 120 }
      const delays = (await bossDelays(await frozen(queue))).slice(1)
      return {
        above: delays.some((delay) => delay > 120),
        below: delays.some((delay) => delay < 120),
      }
    },
    async millrace({ frozen }) {
      const backoff = { type: 'exponential', base: '2m', cap: '2m' } as const
      const kind = defineJob('job', { retry: { failures: 7, backoff } })
      const delays = (await retryDelays(await frozen(), kind)).slice(1)
      return {
        above: delays.some((delay) => delay > 120),
        below: delays.some((delay) => delay < 120),
      }
    },
    differs: {
      stated: 'Jitter also shortens capped delays',
      peer: { above: false, below: false },
      millrace: { above: false, below: true },
    },
  },
  {
    title: 'a run that takes too long is aborted and retried',
    rows: ['`expireInSeconds`'],
    async peer({ start, log, logged }) {
      const boss = await start({ expireInSeconds: 1, retryLimit: 1 })
      await boss.send('job', { name: 'a' })
      await work(boss, async (_, { signal, retryCount }) => {
        if (retryCount === 0 && !signal.aborted) await once(signal, 'abort')
        log(retryCount === 0 ? 'aborted' : 'retried')
      })
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await mill.enqueue(job, { name: 'a' }, { timeout: '1s', retry: { failures: 2 } })
      await work(job, async (_, { signal, failures }) => {
        if (failures === 0 && !signal.aborted) await once(signal, 'abort')
        log(failures === 0 ? 'aborted' : 'retried')
      })
      return logged(2)
    },
    same: ['aborted', 'retried'],
  },
  {
    title: 'a job stays with its worker while heartbeats come, and is retried when they stop',
    rows: ['`heartbeatSeconds`'],
    async peer({ frozen }) {
      const { boss, advance } = await frozen({ heartbeatSeconds: 60 })
      const id = await boss.send('job', { name: 'a' })
      await boss.fetch('job')
      await advance(45_000)
      await boss.touch('job', id)
      await advance(45_000)
      const early = await drain(boss)
      await advance(45_000)
      return [early.length, (await drain(boss)).length]
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      await mill.enqueue(job, { name: 'a' }, { lease: '60s' })
      const [handle] = await mill.claim({ kinds: [job] })
      mill.advance('45s')
      await handle?.heartbeat()
      const completed = async () =>
        (await mill.drain(succeeding, { for: '45s' })).filter((run) => run.outcome === 'completed')
      return [(await completed()).length, (await completed()).length]
    },
    same: [0, 1],
  },
  {
    title: 'a job that waits beyond retentionSeconds is deleted, and is dead in Millrace',
    rows: ['`retentionSeconds`'],
    async peer({ frozen }) {
      const { boss, advance } = await frozen({ retentionSeconds: 3_600 })
      const ids = [await boss.send('job'), await boss.send('job', {}, { startAfter: 7_200 })]
      await advance(2.5 * HOUR_MS)
      return Promise.all(ids.map((id) => bossState(boss, id)))
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const jobs = [
        await mill.enqueue(job, { name: 'a' }, { expires: '1h' }),
        await mill.enqueue(job, { name: 'b' }, { delay: '2h', expires: '3h' }),
      ]
      await mill.drain(
        defineHandlers().handle(defineJob('other'), () => {}),
        { for: '150m' },
      )
      return Promise.all(jobs.map(({ id }) => stateOf(mill, id)))
    },
    differs: {
      stated: 'An expired job becomes dead',
      peer: ['gone', 'created'],
      millrace: ['dead', 'pending'],
    },
  },
  {
    title: 'deleteAfterSeconds deletes completed, failed and cancelled jobs, and 0 keeps them',
    rows: ['`deleteAfterSeconds`', 'Completed jobs, by default'],
    async peer({ frozen }) {
      const { boss, advance } = await frozen({ retryLimit: 0 })
      const ids: string[] = []
      const ends = [
        ['complete', 3_600],
        ['fail', 3_600],
        ['cancel', 3_600],
        ['complete', 0],
        ['complete'],
      ] as const
      for (const [end, deleteAfterSeconds] of ends) {
        ids.push(
          await boss.send(
            'job',
            {},
            deleteAfterSeconds === undefined ? {} : { deleteAfterSeconds },
          ),
        )
        await boss.fetch('job')
        await boss[end]('job', ids.at(-1))
      }
      const states = () => Promise.all(ids.map((id) => bossState(boss, id)))
      await advance(2 * HOUR_MS)
      const soon = await states()
      await advance(7 * 24 * HOUR_MS)
      return [soon, await states()]
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const add = async (options: EnqueueOptions) =>
        (await mill.enqueue(job, { name: 'a' }, { retry: { failures: 1 }, ...options })).id
      const keep = { completed: '1h', dead: '1h', cancelled: '1h' } as const
      const dead = await add({ keep })
      await mill.drain(failing(job))
      const cancelled = await add({ keep })
      await mill.jobs.cancel(cancelled)
      const ids = [
        await add({ keep }),
        dead,
        cancelled,
        await add({ keep: { completed: 'forever' } }),
      ]
      const byDefault = await add({})
      await mill.drain(succeeding)
      const states = () => Promise.all([...ids, byDefault].map((id) => stateOf(mill, id)))
      mill.advance('2h')
      await untilDeleted(mill, dead)
      const soon = await states()
      mill.advance('7d')
      await untilDeleted(mill, byDefault)
      return [soon, await states()]
    },
    same: [
      ['gone', 'gone', 'gone', 'completed', 'completed'],
      ['gone', 'gone', 'gone', 'completed', 'gone'],
    ],
  },
  {
    title: 'the data of a job that failed for good reaches the dead letter queue once',
    rows: ['`deadLetter`'],
    async peer({ start, fail, log, logged }) {
      const boss = await start()
      await boss.createQueue('dead')
      await boss.send('job', { name: 'a' }, { retryLimit: 1, deadLetter: 'dead' })
      await work(boss, () => fail('failed'))
      await boss.work('dead', POLL, async ([{ data }]: Untyped) => log(data))
      return logged(3)
    },
    async millrace({ mill, work, fail, log, logged }) {
      const whenDead = defineJob('dead', { input: typed<HookInput<Named>>() })
      const kind = defineJob('job', { input, retry: { failures: 2 }, whenDead })
      await mill.enqueue(kind, { name: 'a' })
      await work(kind, () => fail('failed'))
      await work(whenDead, ({ input }) => log(input))
      return logged(3)
    },
    same: ['failed', 'failed', { name: 'a' }],
  },
]
