import { defineJob, typed } from '../../../../src/index.ts'
import { z } from 'zod'
import { collect } from '../../../support/collect.ts'
import { gate } from '../../../support/gate.ts'
import type { Scenarios } from './scenario.ts'

const input = typed<number>()
const key = (number: number): string => `key ${number}`

const plain = defineJob('plain', { input })
const keyed = defineJob('keyed', { input, dedup: key })
const capped = defineJob('capped', { input, result: typed<number>() })
const bulk = defineJob('bulk', { input, queue: 'bulk' })

const BATCH = Array.from({ length: 20 }, (_each, index) => index)
// Too long for the response of a claim, even if it is compressed.
const LONG_TEXT = 'x'.repeat(250_000)
const NEW_LEASES = /insert into millrace\.leases/
const ENDED_LEASES = /delete from millrace\.leases/

function noop(): void {}

export const WORKER_SCENARIOS: Scenarios = {
  async 'a worker with a capped kind and several queues'({ mill, drained, advance }) {
    const queues = ['default', 'mail']
    for (const queue of queues) {
      await mill.enqueueMany(plain, [1, 2, 3], (number) => ({
        queue,
        priority: number > 1 ? 5 : 7,
      }))
      await mill.enqueueMany(capped, [1, 2, 3], { queue })
    }
    await mill.enqueue(keyed, 1, { delay: '2s' })
    await mill
      .worker({ queues, concurrency: 4 })
      .handle(plain, noop)
      .handle(keyed, noop)
      .handle(capped, (number) => number, { concurrency: 2 })
      .start()
    await drained()
    await advance(30_000)
  },

  async 'a job that lacks a default, is refused, and is continued'(context) {
    const { mill, until, drained } = context
    const withDefault = defineJob('plain', { input: z.object({ n: z.number().default(1) }) })
    const { id } = await mill.enqueue(defineJob('plain', { input: typed<object>() }), {})
    const old = mill.worker().handle(withDefault, (_, run) => run.pause({ for: Date.UTC(2030, 0) }))
    await old.start()
    await until(async () => (await mill.jobs.count({ id, waiting: 'refused' })).value === 1)
    await old.stop()
    await mill.jobs.reschedule(id, { delay: 0 })
    await mill.worker().handle(withDefault, noop).start()
    await drained()
  },

  async 'a worker behind a backlog'({ mill, until, advance, drained }) {
    using running = gate()
    await mill.enqueueMany(bulk, BATCH)
    await mill
      .worker({ queues: ['bulk'], concurrency: 5 })
      .handle(bulk, () => running.enter('bulk'))
      .start()
    await until(() => running.now === 5)
    await advance(5_000)
    running.open()
    await drained()
  },

  async 'a worker on a pattern of queues'({ mill, drained, advance }) {
    await mill.enqueue(plain, 1, { queue: 'tenant-1' })
    await mill.enqueue(capped, 1, { queue: 'tenant-1', delay: '2s' })
    await mill
      .worker({ queues: ['tenant-*'] })
      .handle(plain, noop)
      .handle(capped, (number) => number, { concurrency: 1 })
      .start()
    await drained()
    await advance(30_000)
  },

  async 'jobs that start as they are enqueued'({ mill, recorder, drained }) {
    await mill.worker({ concurrency: 10 }).handle(plain, noop).start()
    await recorder.idle()
    await mill.enqueue(plain, 1)
    await drained()
    await Promise.all([1, 2, 3].map((number) => mill.enqueue(plain, number)))
    await drained()
  },

  async 'runs that fail, pause, enqueue and use transactions'({ mill, drained }) {
    const large = defineJob('large', { input: typed<string>(), carry: 0 })
    await mill.enqueue(large, LONG_TEXT, { retry: { backoff: { type: 'linear', base: '1s' } } })
    await mill
      .worker()
      .handle(large, async (_input, run) => {
        run.carry = run.number
        await run.checkpoint()
        if (run.number === 1) throw new Error('the first run fails')
        if (run.number === 2) return run.pause({ for: '1s' })
        return run.enqueue(plain, 1, { name: 'last' })
      })
      .handle(plain, async (_input, run) => {
        await run.transaction((tx) => tx.query('select 1'))
      })
      .start()
    await drained()
  },

  async 'follow-ups that are saved with a carry'({ mill, drained }) {
    const fanOut = defineJob('fan-out', { carry: 0 })
    await mill.enqueue(fanOut, undefined, { retry: { backoff: { type: 'linear', base: '1s' } } })
    await mill
      .worker()
      .handle(fanOut, async (_input, run) => {
        await run.step('start', noop)
        if (run.number === 3) await run.patched('after the pause')
        await run.enqueue(plain, (run.carry += 1), { name: `job ${run.carry}` })
        await run.checkpoint()
        await run.enqueue(plain, (run.carry += 1), { name: `job ${run.carry}` })
        if (run.number === 1) throw new Error('the first run fails')
        return run.number === 2 ? run.pause({ for: '1s' }) : undefined
      })
      .handle(plain, noop)
      .start()
    await drained()
  },

  async 'live output'({ mill, drained }) {
    const report = defineJob('report', { output: input })
    const section = defineJob('section', { input, output: input, emitTo: 'parent' })
    const { id } = await mill.enqueue(report)
    await mill
      .worker()
      .handle(section, (number, run) => run.emit(number))
      .handle(report, async (_input, run) => {
        run.emit(0)
        run.progress(1)
        await run.callMany(section, [1, 2])
      })
      .start()
    await drained()
    const events = await collect(mill.jobs.follow(id, { log: true }))
    await mill.jobs.remove(
      events.flatMap((e) => (e.type === 'data' && e.jobId !== id ? e.jobId : [])),
    )
  },

  async 'long runs and cancels'({ mill, until, advance, drained }) {
    using running = gate()
    const jobs = await mill.enqueueMany(plain, [1, 2, 3], { lease: '3s' })
    await mill
      .worker({ concurrency: 3 })
      .handle(plain, async (_input, run) => {
        run.progress(1, 2, 'half')
        run.log('started')
        await running.enter(run.id)
      })
      .start()
    await until(() => running.now === 3)
    await advance(1_000)
    await mill.jobs.cancel(jobs.slice(0, 1).map(({ id }) => id))
    await mill.jobs.cancel(
      jobs.slice(1, 2).map(({ id }) => id),
      { force: true },
    )
    for (let second = 0; second < 3; second += 1) await advance(1_000)
    running.open()
    await drained()
    for (const order of ['oldest', 'newest'] as const)
      await mill.jobs.log(jobs[2]?.id ?? '', { order }).page()
  },

  async 'a stalled worker that loses a lease'({ mill, clock, until, application, drained }) {
    using running = gate()
    await mill.enqueue(plain, 1, { lease: '3s' })
    await mill
      .worker()
      .handle(plain, () => running.enter('plain'))
      .start()
    await until(() => running.now === 1)
    await application.query(`update millrace.leases set worker = 'another worker'`)
    clock.leap(20_000)
    await until(() => running.names.length > 0)
    running.open()
    await drained()
  },

  async 'claims and settlements whose response is lost'({ mill, recorder, until, drained }) {
    using running = gate()
    await mill.enqueue(plain, 1)
    recorder.loseResponse(NEW_LEASES)
    await mill
      .worker()
      .handle(plain, () => running.enter('plain'))
      .start()
    await until(() => running.now === 1)
    recorder.loseResponse(ENDED_LEASES)
    running.open()
    await drained()
  },

  async 'manual claims, recovery, expiry and retention'({ mill, advance, drained }) {
    await mill.enqueueMany(plain, [1, 2], { keep: { completed: '1m' } })
    await mill.enqueue(keyed, 1, { expires: '1s' })
    const [handle] = await mill.claim({ kinds: [plain], limit: 2, lease: '2s', strict: true })
    await handle?.heartbeat('2s')
    await handle?.complete()
    await advance(120_000)
    await mill.worker().handle(plain, noop).start()
    await drained()
  },

  async 'a batch after a crash'({ mill, advance, drained }) {
    await mill.enqueueMany(plain, [1, 2], {
      retry: { crashes: 2, backoff: { type: 'fixed', base: '1s' } },
    })
    await mill.claim({ kinds: [plain], limit: 2, lease: '2s' })
    await advance(5_000)
    await mill.worker().handleMany(plain, noop, { size: 2 }).start()
    await drained()
  },

  async 'a batch that waits'({ mill, until, advance, drained }) {
    await mill.enqueue(plain, 1)
    let hasRun = false
    await mill
      .worker()
      .handleMany(plain, () => void (hasRun = true), { size: 2, within: '3s' })
      .start()
    await until(async () => {
      await advance(1_000)
      return hasRun
    })
    await drained()
  },

  async 'jobs that a release cannot read'({ mill, until, advance, drained }) {
    const incompatible = defineJob('plain', { input: z.string() })
    const { id } = await mill.enqueue(plain, 1, { dedup: 'unread' })
    const old = mill.worker().handle(incompatible, noop)
    await old.start()
    await until(async () => (await mill.jobs.get(id))?.run === 2)
    await old.stop()
    await mill.worker().handle(plain, noop).start()
    await advance(1_000)
    await drained()
  },
}

/** Their clients are members of a fleet. */
export const MEMBER_SCENARIOS: Scenarios = {
  async 'an idle member'({ mill, advance }) {
    await mill.worker().handle(plain, noop).start()
    await advance(1_000)
  },
}

/** Their clients get no notifications. */
export const POLLING_SCENARIOS: Scenarios = {
  async 'an idle worker that polls'({ mill, advance }) {
    await mill.worker().handle(plain, noop).start()
    for (let second = 0; second < 7; second += 1) await advance(1_000)
  },
}
