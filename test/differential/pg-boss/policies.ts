import { defineHandlers, defineJob, defineOutbox } from 'millrace'
import type { Duration, JobKind } from 'millrace'
import type { TestMill } from 'millrace/testing'
import { until } from '../../support/until.ts'
import { failing } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { input, named } from '../values.ts'
import type { Untyped } from '../values.ts'
import { bossState, drain, work } from './side.ts'
import type { FrozenBoss, PgBossSide } from './side.ts'

const KEY = { singletonKey: 'key' }

/** Sends two jobs of a key while none runs, and two while one runs. Returns which start beside that run, and which after it. */
async function bossAroundRun(boss: Untyped): Promise<unknown> {
  for (const data of named('first', 'second')) await boss.send('job', data, KEY)
  const [running] = await boss.fetch('job')
  for (const data of named('third', 'fourth')) await boss.send('job', data, KEY)
  const beside = await drain(boss)
  await boss.complete('job', running.id)
  return { running: running.data.name, beside, after: await drain(boss) }
}

async function millAroundRun(mill: TestMill, kind: JobKind): Promise<unknown> {
  for (const data of named('first', 'second')) await mill.enqueue(kind, data)
  const [running] = await mill.claim({ kinds: [kind], limit: 1 })
  for (const data of named('third', 'fourth')) await mill.enqueue(kind, data)
  const beside = await drained(mill, kind)
  await running?.complete()
  return { running: nameOf(running?.input), beside, after: await drained(mill, kind, '10s') }
}

/** Sends two jobs of a key while one waits for its retry. Returns all that run from then on. */
async function bossAroundRetry({ boss, advance }: FrozenBoss): Promise<string[]> {
  const id = await boss.send('job', { name: 'failed' }, { ...KEY, retryDelay: 60 })
  await boss.fetch('job')
  await boss.fail('job', id)
  for (const data of named('second', 'third')) await boss.send('job', data, KEY)
  const early = await drain(boss)
  await advance(120_000)
  return [...early, ...(await drain(boss))]
}

async function millAroundRetry(mill: TestMill, kind: JobKind): Promise<unknown[]> {
  await mill.enqueue(
    kind,
    { name: 'failed' },
    { retry: { backoff: { type: 'fixed', base: '1m' } } },
  )
  await mill.drain(failing(kind))
  for (const data of named('second', 'third')) await mill.enqueue(kind, data)
  return drained(mill, kind, '2m')
}

async function drained(mill: TestMill, kind: JobKind, during?: Duration): Promise<unknown[]> {
  const runs = await mill.drain(
    defineHandlers().handle(kind, () => {}),
    { for: during },
  )
  return runs.map((run) => nameOf(run.input))
}

function nameOf(data: Untyped): unknown {
  return data.name
}

const keeping = defineJob('job', { input, merge: 'keep' })
const short = defineJob('job', { input, dedup: 'key', merge: 'keep' })
const exclusive = defineJob('job', { input, dedup: { key: 'key', scope: 'live' }, merge: 'keep' })
const stately = defineJob('job', {
  input,
  dedup: { key: 'key', scope: 'live', rerun: true },
  merge: 'keep',
})
const singleton = defineJob('job', {
  input,
  queue: 'job',
  group: 'key',
  limits: { perGroup: { concurrency: 1 } },
})

export const policies: readonly Scenario<PgBossSide>[] = [
  {
    title:
      'short lets the first waiting job of a key run beside a running one, whereas dedup holds it',
    rows: ['policy `short`'],
    peer: async ({ start }) => bossAroundRun(await start({ policy: 'short' })),
    millrace: async ({ frozen }) => millAroundRun(await frozen(), short),
    differs: {
      stated: 'Runs of a key never overlap',
      peer: { running: 'first', beside: ['third'], after: [] },
      millrace: { running: 'first', beside: [], after: ['third'] },
    },
  },
  {
    title: 'short accepts a job beside one that waits for a retry, whereas dedup drops it',
    rows: ['policy `short`'],
    peer: async ({ frozen }) => bossAroundRetry(await frozen({ policy: 'short' })),
    millrace: async ({ frozen }) => millAroundRetry(await frozen(), short),
    differs: {
      stated: 'A job awaiting a retry still holds its key',
      peer: ['second', 'failed'],
      millrace: ['failed'],
    },
  },
  {
    title: 'exclusive drops a job while one of its key waits or runs',
    rows: ['policy `exclusive`'],
    peer: async ({ start }) => bossAroundRun(await start({ policy: 'exclusive' })),
    millrace: async ({ frozen }) => millAroundRun(await frozen(), exclusive),
    same: { running: 'first', beside: [], after: [] },
  },
  {
    title: 'exclusive drops a job while one of its key waits for a retry',
    rows: ['policy `exclusive`'],
    peer: async ({ frozen }) => bossAroundRetry(await frozen({ policy: 'exclusive' })),
    millrace: async ({ frozen }) => millAroundRetry(await frozen(), exclusive),
    same: ['failed'],
  },
  {
    title: 'stately lets one job of a key wait until the running one has ended',
    rows: ['policy `stately`'],
    peer: async ({ start }) => bossAroundRun(await start({ policy: 'stately' })),
    millrace: async ({ frozen }) => millAroundRun(await frozen(), stately),
    same: { running: 'first', beside: [], after: ['third'] },
  },
  {
    title: 'stately accepts a job beside one that waits for a retry, whereas dedup drops it',
    rows: ['policy `stately`'],
    peer: async ({ frozen }) => bossAroundRetry(await frozen({ policy: 'stately' })),
    millrace: async ({ frozen }) => millAroundRetry(await frozen(), stately),
    differs: {
      stated: 'A job awaiting a retry still holds its key',
      peer: ['second', 'failed'],
      millrace: ['failed'],
    },
  },
  {
    title: 'singleton runs all jobs of a key, one at a time',
    rows: ['policy `singleton`'],
    peer: async ({ start }) => bossAroundRun(await start({ policy: 'singleton' })),
    millrace: async ({ frozen }) => millAroundRun(await frozen(), singleton),
    same: { running: 'first', beside: [], after: ['second', 'third', 'fourth'] },
  },
  {
    title: 'singleton runs other jobs of a key while one waits for a retry',
    rows: ['policy `singleton`'],
    async peer({ frozen }) {
      return (await bossAroundRetry(await frozen({ policy: 'singleton' }))).slice(2)
    },
    millrace: async ({ frozen }) => (await millAroundRetry(await frozen(), singleton)).slice(2),
    same: ['failed'],
  },
  {
    title: 'key_strict_fifo halts a key at a failed job, until that is retried',
    rows: ['policy `key_strict_fifo`'],
    async peer({ start, log, fail, logged }) {
      const boss = await start({ policy: 'key_strict_fifo', retryLimit: 0 })
      const id = await boss.send('job', { name: 'a1' }, { singletonKey: 'a' })
      await boss.send('job', { name: 'a2' }, { singletonKey: 'a' })
      let isBroken = true
      await work(boss, (name) => (isBroken && name === 'a1' ? fail(name) : log(name)))
      await until(async () => (await bossState(boss, id)) === 'failed')
      await boss.send('job', { name: 'b1' }, { singletonKey: 'b' })
      await logged(2)
      isBroken = false
      await boss.retry('job', id)
      return logged(4)
    },
    async millrace({ mill, log, fail, logged }) {
      const outbox = defineOutbox('job', { message: input, onDead: 'halt', retry: { failures: 1 } })
      const { id } = await mill.send(outbox, { name: 'a1' }, { key: 'a' })
      await mill.send(outbox, { name: 'a2' }, { key: 'a' })
      let isBroken = true
      await mill
        .worker()
        .deliver(outbox, ({ name }) => (isBroken && name === 'a1' ? fail(name) : log(name)))
        .start()
      await mill.jobs.wait(id)
      await mill.send(outbox, { name: 'b1' }, { key: 'b' })
      await logged(2)
      isBroken = false
      await mill.jobs.retry(id)
      return logged(4)
    },
    same: ['a1', 'b1', 'a1', 'a2'],
  },
  {
    title:
      'sendThrottled accepts one job in each slot of the clock, and throttle one in each window',
    rows: ['`sendThrottled`'],
    async peer({ frozen }) {
      const { boss, advance } = await frozen()
      const names = []
      for (const name of ['0:25', '0:50', '1:15', '1:40']) {
        await advance(25_000)
        await boss.sendThrottled('job', { name }, {}, 60, 'key')
        names.push(...(await drain(boss)))
      }
      return names
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const kind = defineJob('job', { input, dedup: { key: 'key', throttle: '60s' } })
      const names = []
      for (const name of ['0:25', '0:50', '1:15', '1:40']) {
        mill.advance('25s')
        await mill.enqueue(kind, { name })
        names.push(...(await drained(mill, kind)))
      }
      return names
    },
    differs: {
      stated: 'The window starts at the first call',
      peer: ['0:25', '1:15'],
      millrace: ['0:25', '1:40'],
    },
  },
  {
    title:
      'sendDebounced runs the first call at once and the second later, and debounce only the last',
    rows: ['`sendDebounced`'],
    async peer({ frozen }) {
      const { boss, advance } = await frozen()
      for (const data of named('a', 'b', 'c')) await boss.sendDebounced('job', data, {}, 60, 'key')
      const now = await drain(boss)
      await advance(120_000)
      return { now, later: await drain(boss) }
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      const kind = defineJob('job', {
        input,
        dedup: { key: 'key', debounce: '60s', atMost: '60s' },
      })
      for (const data of named('a', 'b', 'c')) await mill.enqueue(kind, data)
      return { now: await drained(mill, kind), later: await drained(mill, kind, '2m') }
    },
    differs: {
      stated: 'No job runs immediately, and the last input wins',
      peer: { now: ['a'], later: ['b'] },
      millrace: { now: [], later: ['c'] },
    },
  },
  {
    title: 'groupConcurrency limits each group, and a tier raises the limit of one',
    rows: ['`group`, `groupConcurrency`', 'Global concurrency'],
    async peer({ start }) {
      const boss = await start()
      for (const group of [{ id: 'acme', tier: 'gold' }, { id: 'bolt' }])
        for (const data of named(group.id, group.id, group.id))
          await boss.send('job', data, { group })
      const groupConcurrency = { default: 1, tiers: { gold: 2 } }
      const names = []
      for (let fetches = 0; fetches < 6; fetches += 1)
        names.push(
          ...(await boss.fetch('job', { groupConcurrency })).map(({ data }: Untyped) => data.name),
        )
      return names
    },
    async millrace({ mill, work, hold, sorted }) {
      const kind = defineJob('job', {
        input,
        queue: 'job',
        group: ({ name }) => name,
        limits: { perGroup: { concurrency: 1 } },
      })
      await mill.queues.limit('job', { concurrency: 2 }, { group: 'acme' })
      await mill.enqueueMany(kind, named('acme', 'acme', 'acme', 'bolt', 'bolt', 'bolt'))
      await work(kind, ({ name }) => hold(name), { concurrency: 6 })
      return sorted(3)
    },
    same: ['acme', 'acme', 'bolt'],
  },
  {
    title: 'a group waits behind the backlog of another, whereas groups take turns in Millrace',
    rows: ['`group`, `groupConcurrency`'],
    async peer({ start }) {
      const boss = await start()
      for (const id of ['acme', 'acme', 'acme', 'acme', 'bolt'])
        await boss.send('job', { name: id }, { group: { id } })
      return (await drain(boss)).at(-1)
    },
    async millrace({ mill, work, log, logged }) {
      const kind = defineJob('job', { input, group: ({ name }) => name })
      await mill.enqueueMany(kind, named('acme', 'acme', 'acme', 'acme', 'bolt'))
      await work(kind, ({ name }) => log(name))
      return (await logged(5)).at(-1)
    },
    differs: { stated: 'Groups take turns', peer: 'bolt', millrace: 'acme' },
  },
  {
    title: 'each call names its singletonKey, and only jobs of the same key are dropped',
    rows: ['`singletonKey` in `send`'],
    async peer({ start }) {
      const boss = await start({ policy: 'exclusive' })
      for (const name of ['a1', 'a2', 'b1'])
        await boss.send('job', { name }, { singletonKey: name.charAt(0) })
      return drain(boss)
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      for (const name of ['a1', 'a2', 'b1'])
        await mill.enqueue(keeping, { name }, { dedup: { key: name.charAt(0), scope: 'live' } })
      return (await drained(mill, keeping)).map(String).toSorted()
    },
    same: ['a1', 'b1'],
  },
  {
    title: 'a singletonKey drops no job without a policy, whereas a dedup key always does',
    rows: ['`singletonKey` in `send`'],
    async peer({ start }) {
      const boss = await start()
      for (const data of named('a', 'b')) await boss.send('job', data, KEY)
      return drain(boss)
    },
    async millrace({ frozen }) {
      const mill = await frozen()
      for (const data of named('a', 'b')) await mill.enqueue(keeping, data, { dedup: 'key' })
      return drained(mill, keeping)
    },
    differs: {
      stated: 'Omit it if the queue has no policy',
      peer: ['a', 'b'],
      millrace: ['a'],
    },
  },
]
