import { randomUUID } from 'node:crypto'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { Mill } from 'millrace'
import type { Scenario } from '../scenario.ts'
import { HOUR_MS, input } from '../values.ts'
import type { DbosSide } from './side.ts'

const job = defineJob('job', { result: typed<unknown>(), signals: { note: typed<string>() } })

async function resultOf(mill: Mill, { id }: { readonly id: string }): Promise<unknown> {
  const done = await mill.jobs.wait(id)
  return done.state === 'completed' ? done.result : done.state
}

export const workflows: readonly Scenario<DbosSide>[] = [
  {
    title: 'a workflow runs its steps in order, and returns its result',
    rows: ['`startWorkflow`', '`runStep`'],
    async peer({ DBOS, workflow }) {
      const start = workflow(async () => {
        const first = await DBOS.runStep(async () => 2, { name: 'first' })
        return DBOS.runStep(async () => first * 3, { name: 'second' })
      })
      return (await start()).getResult()
    },
    async millrace({ mill, work }) {
      await work(job, async (_, run) => {
        const first = await run.step('first', () => 2)
        return run.step('second', () => first * 3)
      })
      return resultOf(mill, await mill.enqueue(job))
    },
    same: 6,
  },
  {
    title: 'steps may share a name, whereas Millrace refuses the second',
    rows: ['`runStep`'],
    async peer({ DBOS, workflow, log, logged }) {
      await workflow(async () => {
        for (const page of [1, 2]) await DBOS.runStep(async () => log(page), { name: 'page' })
      })()
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      await work(job, async (_, run) => {
        for (const page of [1, 2]) await run.step('page', () => log(page))
      })
      await mill.jobs.wait((await mill.enqueue(job, undefined, { retry: { failures: 1 } })).id)
      return logged(1)
    },
    differs: { stated: 'Each step needs a unique name', peer: [1, 2], millrace: [1] },
  },
  {
    title: 'a step may return a Date, whereas Millrace stores its text',
    rows: ['`runStep`'],
    async peer({ DBOS, workflow }) {
      const start = workflow(
        async () => typeof (await DBOS.runStep(async () => new Date(), { name: 'now' })),
      )
      return (await start()).getResult()
    },
    async millrace({ mill, work }) {
      await work(job, async (_, run) => typeof (await run.step('now', (): unknown => new Date())))
      return resultOf(mill, await mill.enqueue(job))
    },
    differs: { stated: 'returns JSON', peer: 'object', millrace: 'string' },
  },
  {
    title: 'a sleep continues the handler, whereas Millrace calls it again and skips its steps',
    rows: ['`sleep`'],
    async peer({ DBOS, workflow, log, logged }) {
      await workflow(async () => {
        log('top')
        await DBOS.runStep(async () => log('before'), { name: 'before' })
        await DBOS.sleep(1_000)
        await DBOS.runStep(async () => log('after'), { name: 'after' })
      })()
      return logged(3)
    },
    async millrace({ frozen, log, logged }) {
      const mill = await frozen()
      await mill.enqueue(job)
      const handlers = defineHandlers().handle(job, async (_, run) => {
        log('top')
        await run.step('before', () => log('before'))
        await run.sleep('nap', '1h')
        await run.step('after', () => log('after'))
      })
      await mill.drain(handlers, { for: HOUR_MS })
      return logged(4)
    },
    differs: {
      stated: 'the handler is called again from the top',
      peer: ['top', 'before', 'after'],
      millrace: ['top', 'before', 'top', 'after'],
    },
  },
  {
    title: 'messages are received once and in order, also early ones, and a timeout returns null',
    rows: ['`recv`', '`send`'],
    async peer({ DBOS, workflow, hold, release }) {
      const handle = await workflow(async () => {
        await DBOS.runStep(() => hold('busy'), { name: 'busy' })
        const notes = []
        for (const _ of [1, 2, 3]) notes.push(await DBOS.recv('note', 0.2))
        return notes
      })()
      for (const note of ['a', 'a', 'b'])
        await DBOS.send(handle.workflowID, note, 'note', `${handle.workflowID} ${note}`)
      release()
      return handle.getResult()
    },
    async millrace({ mill, work }) {
      const { id } = await mill.enqueue(job)
      for (const note of ['a', 'a', 'b']) await mill.signal(job, id, 'note', note, { id: note })
      await work(job, async (_, run) => {
        const notes = []
        for (const turn of [1, 2, 3])
          notes.push((await run.receive(`note ${turn}`, ['note'], { timeout: 200 }))?.data ?? null)
        return notes
      })
      return resultOf(mill, { id })
    },
    same: ['a', 'b', null],
  },
  {
    title: 'a message to an unknown workflow throws, whereas a signal counts no job',
    rows: ['`send`'],
    peer: ({ DBOS }) => DBOS.send(randomUUID(), 'a', 'note').catch(() => 'throws'),
    millrace: async ({ mill }) =>
      (await mill.signal(job, '01JD0000000000000000000000', 'note', 'a')).applied,
    differs: { stated: '`applied` is 0 if there is no such job', peer: 'throws', millrace: 0 },
  },
  {
    title: 'a caller reads an early value of a running workflow; at a timeout only Millrace throws',
    rows: ['`setEvent`, `getEvent`'],
    async peer({ DBOS, workflow, hold }) {
      const { workflowID } = await workflow(async () => {
        await DBOS.setEvent('seat', '7A')
        await DBOS.runStep(() => hold('pay'), { name: 'pay' })
      })()
      return [await DBOS.getEvent(workflowID, 'seat'), await DBOS.getEvent(workflowID, 'pay', 0.2)]
    },
    async millrace({ mill, work, hold }) {
      const { id } = await mill.enqueue(job)
      await work(job, async (_, run) => {
        await run.step('seat', () => '7A')
        await run.step('pay', () => hold('pay'))
      })
      const seat = await mill.jobs.waitForStep(id, 'seat')
      return [seat, await mill.jobs.waitForStep(id, 'pay', { timeout: 200 }).catch(() => 'throws')]
    },
    differs: {
      stated: 'which throws on timeout',
      peer: ['7A', null],
      millrace: ['7A', 'throws'],
    },
  },
  {
    title: 'maxAttempts counts the first attempt, and the workflow can catch the last error',
    rows: ["a step's `maxAttempts`"],
    async peer({ DBOS, workflow, log, fail, logged }) {
      const options = {
        name: 'charge',
        retriesAllowed: true,
        maxAttempts: 3,
        intervalSeconds: 0.01,
      }
      await workflow(() =>
        DBOS.runStep(async () => fail('attempt'), options).catch(() => log('caught')),
      )()
      return logged(4)
    },
    async millrace({ mill, work, log, fail, logged }) {
      const retry = { failures: 3, backoff: { type: 'exponential', base: 10 } } as const
      await mill.enqueue(job)
      await work(job, (_, run) =>
        run.step('charge', () => fail('attempt'), { retry }).catch(() => log('caught')),
      )
      return logged(4)
    },
    same: ['attempt', 'attempt', 'attempt', 'caught'],
  },
  {
    title: 'by default neither a step nor a workflow is retried after an error',
    rows: ['no retries (default)'],
    async peer({ DBOS, workflow, fail, logged }) {
      const inStep = await workflow(() =>
        DBOS.runStep(async () => fail('step'), { name: 'charge' }),
      )()
      await inStep.getResult().catch(() => {})
      const outside = await workflow(async () => fail('workflow'))()
      await outside.getResult().catch(() => {})
      return logged(2)
    },
    async millrace({ mill, work, fail, logged }) {
      const once = defineJob('job', { input, retry: { failures: 1, crashes: 100 } })
      await work(once, ({ name }, run) =>
        name === 'step' ? run.step('charge', () => fail(name)) : fail(name),
      )
      for (const name of ['step', 'workflow'])
        await mill.jobs.wait((await mill.enqueue(once, { name })).id)
      return logged(2)
    },
    same: ['step', 'workflow'],
  },
  {
    title: 'a fork repeats a failed workflow from a step, and keeps the earlier ones',
    rows: ['`forkWorkflow`'],
    async peer({ DBOS, workflow, log, logged }) {
      let isBroken = true
      const handle = await workflow(async () => {
        for (const name of ['a', 'b']) await DBOS.runStep(async () => log(name), { name })
        if (isBroken) throw new Error('broken')
      })()
      await handle.getResult().catch(() => (isBroken = false))
      await (await DBOS.forkWorkflow(handle.workflowID, 1)).getResult()
      return logged(3)
    },
    async millrace({ mill, work, log, logged }) {
      let isBroken = true
      const { id } = await mill.enqueue(job)
      await work(job, async (_, run) => {
        for (const name of ['a', 'b']) await run.step(name, () => log(name))
        if (isBroken) throw new GiveUp('broken')
      })
      await mill.jobs.wait(id)
      isBroken = false
      await mill.jobs.retry(id, { from: 'b' })
      return logged(3)
    },
    same: ['a', 'b', 'b'],
  },
  {
    title: 'a completed workflow can be forked, whereas Millrace does not retry it',
    rows: ['`forkWorkflow`'],
    async peer({ DBOS, workflow, log, logged }) {
      const handle = await workflow(() => DBOS.runStep(async () => log('a'), { name: 'a' }))()
      await handle.getResult()
      await DBOS.forkWorkflow(handle.workflowID, 0)
      return logged(2)
    },
    async millrace({ mill, work, log, logged }) {
      const { id } = await mill.enqueue(job)
      await work(job, (_, run) => run.step('a', () => log('a')))
      await mill.jobs.wait(id)
      await mill.jobs.retry(id, { from: 'a' }).catch(() => {})
      return logged(1)
    },
    differs: { stated: 'if it is dead or cancelled', peer: ['a', 'a'], millrace: ['a'] },
  },
  {
    title: 'a parent gets the result of a child, and can catch its error',
    rows: ['child workflow'],
    async peer({ workflow }) {
      const child = workflow(async (name) =>
        name === 'bad' ? Promise.reject(new Error('broken')) : name,
      )
      const parent = workflow(async () => [
        await (await child('good')).getResult(),
        await (await child('bad')).getResult().catch(() => 'caught'),
      ])
      return (await parent()).getResult()
    },
    async millrace({ mill, work }) {
      const child = defineJob('child', { input, result: typed<string>() })
      await work(child, ({ name }) =>
        name === 'bad' ? Promise.reject(new GiveUp('broken')) : name,
      )
      await work(job, async (_, run) => [
        await run.call(child, { name: 'good' }),
        await run.call(child, { name: 'bad' }, { name: 'second' }).catch(() => 'caught'),
      ])
      return resultOf(mill, await mill.enqueue(job))
    },
    same: ['good', 'caught'],
  },
  {
    title: 'a child that nobody awaits outlives its parent, as a job of tx.enqueue does',
    rows: ['detached child'],
    async peer({ DBOS, workflow, hold, log, logged, release }) {
      const child = workflow(() =>
        DBOS.runStep(() => hold('started').then(() => log('ended')), { name: 'work' }),
      )
      await (await workflow(async () => void (await child()))()).getResult()
      release()
      return logged(2)
    },
    async millrace({ mill, work, hold, log, logged, release }) {
      const child = defineJob('child')
      await work(child, () => hold('started').then(() => log('ended')))
      await work(job, (_, run) =>
        run.transaction('start', async (tx) => {
          await tx.enqueue(child)
        }),
      )
      await resultOf(mill, await mill.enqueue(job))
      release()
      return logged(2)
    },
    same: ['started', 'ended'],
  },
  {
    title: 'a second start with the same id returns the first result, also after the end',
    rows: ['`workflowID`'],
    async peer({ workflow, log, logged }) {
      const start = workflow(async (name) => (log(name), name))
      const workflowID = randomUUID()
      const results = []
      for (const name of ['a', 'b'])
        results.push(await (await start(name, { workflowID })).getResult())
      return [results, await logged(1)]
    },
    async millrace({ mill, work, log, logged }) {
      const kind = defineJob('job', {
        input,
        result: typed<string>(),
      })
      await work(kind, ({ name }) => (log(name), name))
      const results = []
      for (const name of ['a', 'b'])
        results.push(
          await resultOf(
            mill,
            await mill.enqueue(
              kind,
              { name },
              { dedup: { key: 'id', scope: 'record' }, keep: { completed: '7d' } },
            ),
          ),
        )
      return [results, await logged(1)]
    },
    same: [['a', 'a'], ['a']],
  },
  {
    title: 'a patch hides a new step from a workflow that is past it, but not one that lies ahead',
    rows: ['`patch`, versions'],
    async peer({ DBOS, workflow, log, logged }) {
      let isNewCode = false
      const step = (name: string) => DBOS.runStep(async () => log(name), { name })
      const handle = await workflow(async () => {
        if (isNewCode && (await DBOS.patch('added'))) await step('added')
        await step('first')
        if (isNewCode && (await DBOS.patch('last'))) await step('last')
      })()
      await handle.getResult()
      isNewCode = true
      await DBOS.forkWorkflow(handle.workflowID, 1)
      return logged(2)
    },
    async millrace({ frozen, log, logged }) {
      const mill = await frozen()
      await mill.enqueue(job)
      for (const isNewCode of [false, true]) {
        const handlers = defineHandlers().handle(job, async (_, run) => {
          if (isNewCode && (await run.patched('added'))) await run.step('added', () => log('added'))
          await run.step('first', () => log('first'))
          await run.sleep('deploy', '1h')
          if (await run.patched('last')) await run.step('last', () => log('last'))
        })
        await mill.drain(handlers, { for: '45m' })
      }
      return logged(2)
    },
    same: ['first', 'last'],
  },
]
