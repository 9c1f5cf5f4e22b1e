import { defineHandlers, defineJob } from 'millrace'
import type { EnqueueOptions, JobKind } from 'millrace'
import type { MillraceSide } from '../millrace-side.ts'
import { pending } from '../outcomes.ts'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, hoursUntil, input } from '../values.ts'
import type { Untyped } from '../values.ts'
import type { BullmqSide } from './side.ts'

const job = defineJob('job', { input })
const keeping = defineJob('job', { input, merge: 'keep' })
const LIVE = { key: 'key', scope: 'live' } as const

/** Takes jobs by hand, so that a scenario decides when each run ends. */
interface ManualQueue {
  add(name: string): Promise<unknown>
  take(): Promise<{ readonly name: string; end(isFailure?: boolean): Promise<unknown> } | undefined>
}

function bullQueue({ queue, work }: BullmqSide, options: object): ManualQueue {
  const worker = work(null)
  return {
    add: (name) => queue.add('job', { name }, options),
    async take() {
      const job = await worker.getNextJob('token', { block: false })
      const end = (isFailure = false) =>
        isFailure
          ? job.moveToFailed(new Error('broken'), 'token')
          : job.moveToCompleted(null, 'token', false)
      return job ? { name: job.data.name, end } : undefined
    },
  }
}

async function millQueue(
  { frozen }: MillraceSide,
  kind: JobKind,
  options: EnqueueOptions,
): Promise<ManualQueue> {
  const mill = await frozen()
  return {
    add: (name) => mill.enqueue(kind, { name }, options),
    async take() {
      await mill.drain(
        defineHandlers().handle(defineJob('other'), () => {}),
        { for: '10s' },
      )
      const [handle] = await mill.claim({ kinds: [job], limit: 1 })
      const end = async (isFailure = false) =>
        isFailure ? handle?.fail(new Error('broken')) : handle?.complete()
      return handle && { name: handle.input.name, end }
    },
  }
}

/** Adds jobs of one key while the first waits, runs and has ended. Returns those that run. */
async function throughLife({ add, take }: ManualQueue, isFailure = false): Promise<string[]> {
  const names: string[] = []
  async function drain(prefix = ''): Promise<void> {
    for (let next = await take(); next !== undefined; next = await take()) {
      names.push(`${prefix}${next.name}`)
      await next.end()
    }
  }
  await add('first')
  await add('while it waits')
  const first = await take()
  names.push(`${first?.name}`)
  await add('while it runs')
  await add('last while it runs')
  await drain('beside it: ')
  await first?.end(isFailure)
  await drain()
  await add('after its end')
  await drain()
  return names
}

const RECORD = { dedup: { key: 'key', scope: 'record' }, keep: { completed: '7d' } } as const
const throttled = defineJob('job', { input, dedup: { key: 'key', throttle: '1h' } })

export const keys: readonly Scenario<BullmqSide>[] = [
  {
    title: 'jobId drops a job while one with that id waits, runs or has completed',
    rows: ['`jobId`'],
    peer: (side) => throughLife(bullQueue(side, { jobId: 'key' })),
    millrace: async (side) => throughLife(await millQueue(side, job, RECORD)),
    same: ['first'],
  },
  {
    title: 'jobId drops a job after one with that id has failed',
    rows: ['`jobId`'],
    peer: (side) => throughLife(bullQueue(side, { jobId: 'key' }), true),
    millrace: async (side) => throughLife(await millQueue(side, job, RECORD), true),
    same: ['first'],
  },
  {
    title: 'a jobId is unique in its queue, and a dedup key within its kind',
    rows: ['`jobId`'],
    async peer({ queue }) {
      for (const name of ['job', 'other']) await queue.add(name, {}, { jobId: 'key' })
      return queue.count()
    },
    async millrace({ mill }) {
      for (const name of ['job', 'other']) await mill.enqueue(defineJob(name), undefined, RECORD)
      return (await pending(mill)).length
    },
    differs: { stated: 'unique per kind, not per queue', peer: 1, millrace: 2 },
  },
  {
    title: 'a jobId is free again when its job has ended and is removed',
    rows: ['`jobId`, if finished jobs are removed'],
    peer: (side) =>
      throughLife(bullQueue(side, { jobId: 'key', removeOnComplete: true, removeOnFail: true })),
    millrace: async (side) => throughLife(await millQueue(side, keeping, { dedup: LIVE })),
    same: ['first', 'after its end'],
  },
  {
    title: 'deduplication drops a job while one with that id waits or runs',
    rows: ['`deduplication: { id }`'],
    peer: (side) => throughLife(bullQueue(side, { deduplication: { id: 'key' } }), true),
    millrace: async (side) => throughLife(await millQueue(side, keeping, { dedup: LIVE }), true),
    same: ['first', 'after its end'],
  },
  {
    title: 'keepLastIfActive runs the last job that came during a run after that run',
    rows: ['with `keepLastIfActive`'],
    peer: (side) =>
      throughLife(bullQueue(side, { deduplication: { id: 'key', keepLastIfActive: true } })),
    async millrace(side) {
      const kind = defineJob('job', { input, dedup: { ...LIVE, rerun: true } })
      return throughLife(await millQueue(side, kind, {}))
    },
    differs: {
      stated: "The latest input also replaces a waiting job's input",
      peer: ['first', 'last while it runs', 'after its end'],
      millrace: ['while it waits', 'last while it runs', 'after its end'],
    },
  },
  {
    title: 'a ttl drops jobs also after the first has completed',
    rows: ['with `ttl`'],
    peer: (side) => throughLife(bullQueue(side, { deduplication: { id: 'key', ttl: HOUR_MS } })),
    millrace: async (side) => throughLife(await millQueue(side, throttled, {})),
    same: ['first'],
  },
  {
    title: 'a ttl goes on after the first job has failed, whereas a throttle ends',
    rows: ['with `ttl`'],
    peer: (side) =>
      throughLife(bullQueue(side, { deduplication: { id: 'key', ttl: HOUR_MS } }), true),
    millrace: async (side) => throughLife(await millQueue(side, throttled, {}), true),
    differs: {
      stated: 'A dead job ends the window',
      peer: ['first'],
      millrace: ['first', 'after its end'],
    },
  },
  {
    title: 'extend and replace leave one delayed job, with the last data and time',
    rows: ['with `ttl`, `extend`, `replace` and a `delay`'],
    async peer({ queue }) {
      const deduplication = { id: 'key', ttl: HOUR_MS, extend: true, replace: true }
      for (const hours of [1, 2])
        await queue.add('job', { name: `${hours}` }, { deduplication, delay: hours * HOUR_MS })
      return (await queue.getDelayed()).map((job: Untyped) => [
        job.data,
        hoursUntil(job.timestamp + job.delay),
      ])
    },
    async millrace({ mill }) {
      const kind = defineJob('job', { input, dedup: { key: 'key', debounce: '1h' } })
      for (const hours of [1, 2])
        await mill.enqueue(kind, { name: `${hours}` }, { delay: hours * HOUR_MS })
      return pending(mill)
    },
    same: [[{ name: '2' }, 2]],
  },
]
