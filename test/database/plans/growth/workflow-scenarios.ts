import { z } from 'zod'
import { defineJob, typed } from '../../../../src/index.ts'
import type { HookInput, Mill } from '../../../../src/index.ts'
import { gate } from '../../../support/gate.ts'
import type { Scenarios } from './scenario.ts'

const plain = defineJob('plain', { input: typed<number>() })

const flow = defineJob('flow', {
  input: typed<number>(),
  dedup: { key: (number) => `key ${number}`, scope: 'pending' },
  signals: { approved: z.string() },
  retry: { failures: 1 },
})

const hook = defineJob('hook', { input: typed<HookInput<number>>() })
const loop = defineJob('loop', {
  input: typed<number>(),
  signals: { next: z.number() },
  dedup: { key: 'loop', scope: 'pending' },
  whenCancelled: hook,
})

async function isSuspended(mill: Mill, id: string): Promise<boolean> {
  const job = await mill.jobs.get(id)
  return job?.state === 'pending' && job.suspended === true
}

export const WORKFLOW_SCENARIOS: Scenarios = {
  async 'received signals, restarts and a hook'({ mill, advance, until, drained }) {
    const { id } = await mill.enqueue(loop, 1)
    const worker = mill
      .worker()
      .handle(hook, () => {})
      .handle(loop, async (_input, run) => {
        const child = run.call(plain, 1)
        const event = await Promise.race([run.receive('event', ['next']), child.then(() => null)])
        return run.restart(event?.data ?? 0)
      })
    await worker.start()
    await until(() => isSuspended(mill, id))
    await mill.signal(loop, { dedupKey: 'loop' }, 'next', 2, { id: 'a' })
    await advance(5_000)
    await mill.jobs.cancel(id)
    await drained()
    await mill.jobs.retry(id, { force: true })
    await advance(1_000)
    await worker.stop()
  },

  async 'a signal after the last receive'({ mill, drained }) {
    await mill.enqueue(loop, 1)
    const worker = mill.worker().handle(loop, async (_input, run) => {
      const event = await run.receive('event', ['next'], { timeout: 0 })
      if (event === null) await mill.signal(loop, run.id, 'next', 2)
    })
    await worker.start()
    await drained()
    await worker.stop()
  },

  async 'changes by key'({ mill, recorder, application }) {
    await mill.enqueue(loop, 1)
    await application.query('begin')
    await mill.in(recorder.borrow(application)).signal(loop, { dedupKey: 'loop' }, 'next', 2)
    await application.query('commit')
    await mill.signal(loop, { dedupKey: 'loop', queue: 'default' }, 'next', 2)
    await mill.jobs.reschedule({ kind: loop, dedupKey: 'loop' }, { delay: '1h', priority: 1 })
    await mill.jobs.cancel({ kind: loop, dedupKey: 'loop' })
  },

  async 'a deploy that adds a scope'({ mill, until, drained }) {
    const unscoped = defineJob('plain', { input: typed<number>(), dedup: 'order' })
    const scoped = defineJob('plain', {
      input: typed<number>(),
      dedup: { key: 'order', scope: 'record' },
      keep: { completed: '7d' },
    })
    const { id } = await mill.enqueue(unscoped, 1)
    await mill
      .worker()
      .handle(scoped, (_input, run) => run.sleep('packing', '5s'))
      .start()
    await until(() => isSuspended(mill, id))
    await mill.enqueue(unscoped, 1)
    await drained()
  },

  async 'a slow step'({ mill, until, drained }) {
    const { id } = await mill.enqueue(flow, 1)
    const end = gate()
    await mill
      .worker()
      .handle(flow, (_input, run) => run.step('slow', () => end.enter('slow')))
      .start()
    await until(async () => 'runningSteps' in (await mill.jobs.explain(id)))
    end.open()
    await drained()
  },

  async 'steps, signals and children'({ mill, until, drained }) {
    const { id } = await mill.enqueue(flow, 1)
    await mill
      .worker({ concurrency: 5 })
      .handle(plain, () => {})
      .handle(flow, async (_input, run) => {
        await Promise.all(['a', 'b', 'c'].map((name) => run.step(name, () => 1)))
        await run.transaction('write', async () => 1)
        await run.waitFor('approved', { timeout: '5s' }).catch(() => 'too late')
        await run.callMany(plain, [1, 2, 3])
        const results = await run.gather(plain, [4, 5], { name: 'gather', settled: true })
        await run.step('read', async () => {
          for await (const { state } of results) void state
        })
      })
      .start()
    await until(() => isSuspended(mill, id))
    // The key of a workflow that has started is looked up by other statements.
    await mill.enqueue(flow, 1)
    await mill.signal(flow, id, 'approved', 'yes')
    await drained()
    await mill.jobs.waitForStep(id, 'a')
    await mill.jobs.waitForStep(id, 'missing', { renamedFrom: 'gone' }).catch(() => null)
  },

  async 'a cancelled and retried parent'({ mill, advance, until, drained }) {
    const { id } = await mill.enqueue(flow, 1)
    await mill
      .worker()
      .handle(flow, async (_input, run) => {
        await run.callMany(plain, run.number === 1 ? [1, 2, 3] : [2, 3, 4])
      })
      .start()
    await until(() => isSuspended(mill, id))
    await advance(5_000)
    await mill.jobs.cancel(id)
    await drained()
    await mill.jobs.retry(id, { from: 'plain' })
    await until(() => isSuspended(mill, id))
    await mill.jobs.cancel(id)
    await drained()
  },

  async 'a handler that continues late, and an invalid signal'({ mill, advance, until, drained }) {
    using slow = gate()
    const lenient = defineJob('flow', { signals: { approved: typed<number>() } })
    const { id } = await mill.enqueue(flow, 1)
    await mill
      .worker()
      .handle(flow, async (_input, run) => {
        const late = slow.enter('outside of steps').then(() => run.step('late', () => 1))
        await Promise.all([run.waitFor('approved'), late])
      })
      .start()
    await until(() => isSuspended(mill, id))
    slow.open()
    await advance(1_000)
    await mill.signal(lenient, id, 'approved', 1)
    await drained()
  },
}
