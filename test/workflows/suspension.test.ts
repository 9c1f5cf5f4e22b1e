import { setTimeout as pause } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { defineJob } from 'millrace'
import type { Middleware, Run } from 'millrace'
import { gate } from '../support/gate.ts'
import { manualSetup, NOON, countRows, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import {
  startFlow,
  child,
  endOf,
  fail,
  flow,
  outcomesOf,
  stepsOf,
  untilSuspended,
} from './flows.ts'
import type { Flow, FlowHandler } from './flows.ts'

const DAY = 86_400_000

test('a sleep suspends the run: no lease, no failures, and neither catch nor finally runs', async () => {
  await using t = await manualSetup()
  const blocks: string[] = []
  const id = await startFlow(t.mill, async (run) => {
    if (run.number === 1) fail()
    try {
      await run.sleep('until spring', new Date(NOON + 90 * DAY))
      await run.sleep('long ago', new Date(0))
    } catch {
      blocks.push('catch')
    } finally {
      blocks.push(`finally in run ${run.number}`)
    }
  })
  await until(async () => (t.clock.advance(1), (await outcomesOf(t.sql, id)).length === 2))

  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 1, leases: 0 })
  expect(await t.mill.jobs.get(id)).toMatchObject({
    failures: 0,
    dueAt: new Date(NOON + 90 * DAY),
  })
  expect((await t.mill.jobs.journal(id).page()).items[1]).toMatchObject({
    outcome: 'paused',
    note: 'waits for the sleep "until spring"',
  })
  t.clock.leap(90 * DAY)
  await endOf(t, id)
  expect(blocks).toEqual(['finally in run 3'])
})

test(
  'code outside a step takes long beside a wait: the run is suspended, and the next run does it again',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    using slow = gate()
    const resolvedRuns: number[] = []
    const id = await startFlow(t.mill, async (run) => {
      const outside = async () => {
        await slow.enter(`run ${run.number}`)
        const calls = [
          run.step('late', () => run.number),
          run.checkpoint(),
          run.history(),
          run.enqueue(child, 1),
        ]
        await Promise.race(calls).finally(() => resolvedRuns.push(run.number))
        return calls[0]
      }
      return Promise.all([run.waitFor('go'), outside()])
    })
    await untilSuspended(t.sql, id)
    await t.mill.queues.pause('default')
    slow.open()
    await t.mill.signal(flow, id, 'go', 'sent')
    await t.mill.queues.resume('default')

    expect(await endOf(t, id)).toEqual(['sent', 2])
    expect([slow.names, resolvedRuns]).toEqual([['run 1', 'run 2'], [2]])
  },
)

test.each<[string, FlowHandler]>([
  ['race', (run) => Promise.race([run.waitFor('go'), run.sleep('short', 1).then(() => null)])],
  [
    'race with a step',
    (run) =>
      Promise.race([
        run.sleep('long', '1d').then(String).catch(String).finally(String),
        run.step('quick', () => 1),
      ]),
  ],
  ['any', (run) => Promise.any([run.call(child, 1), run.sleep('short', 1)])],
  [
    'all that has failed',
    (run) => Promise.all([run.waitFor('go'), run.waitFor('other', { timeout: 0 })]).catch(String),
  ],
])(
  'the loser of a Promise.%s does not suspend the code after it',
  { tags: ['slow'] },
  async (_what, race) => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      await race(run)
      // Real time, as the time before a suspension is.
      await pause(50)
      return run.number
    })
    expect(await endOf(t, id)).toBe(1)
  },
)

test.each([[[]], [[(_job, next) => next()]]] satisfies [Middleware[]][])(
  'a handler that resumes after its suspension is woken, and gets more time (%#)',
  { tags: ['slow'] },
  async (middleware) => {
    await using t = await setup()
    await t.mill
      .worker({ middleware })
      .handle(flow, async (_input, run) => {
        const mail = async () => {
          await pause(40)
          await run.transaction('mail', (tx) => tx.signal(flow, run.id, 'go'))
        }
        const both = Promise.all([run.waitFor('other'), run.waitFor('other:too')])
        await Promise.race([both, Promise.all([run.waitFor('go'), mail()])])
        await pause(200)
        return 'the end'
      })
      .start()
    expect(await endOf(t, (await t.mill.enqueue(flow)).id)).toBe('the end')
  },
)

test(
  'a wait that the handler has not awaited yet does not suspend the run',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      void run.waitFor('go')
      await until(async () => (await stepsOf(t.sql, run.id)).length)
      await pause(50)
      return run.number
    })
    expect(await endOf(t, id)).toBe(1)
  },
)

test(
  'the loser of a race suspends the run when the handler awaits it later',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      const signal = run.waitFor('go')
      await Promise.race([signal, run.step('quick', () => 1)])
      await pause(30)
      return [await signal]
    })
    await untilSuspended(t.sql, id)
    await t.mill.signal(flow, id, 'go', 7)
    expect(await endOf(t, id)).toEqual([7])
  },
)

test('the carry is kept at a wait', async () => {
  await using t = await manualSetup()
  const counting = defineJob('counting', { carry: 0 })
  await t.mill
    .worker()
    .handle(counting, async (_input, run) => {
      run.carry += 1
      await run.sleep('a day', '1d')
      await run.enqueue(child, run.carry, { name: 'count' })
    })
    .start()
  const { id } = await t.mill.enqueue(counting)
  await untilSuspended(t.sql, id)
  t.clock.leap(DAY)
  await endOf(t, id)
  expect((await t.sql.query(`select payload from jobs where kind = 'child'`)).rows).toEqual([
    { payload: 2 },
  ])
})

test(
  'timeout limits one run, and the step that outlasts it is not recorded',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    using slow = gate()
    const afterStep = vi.fn<(run: Run<Flow>) => number>((run) => run.number)
    const handler: FlowHandler = async (run) => {
      await run.sleep('a day', '1d')
      await run.step('slow', () => slow.enter(''))
      return afterStep(run)
    }
    const id = await startFlow(t.mill, handler, { timeout: '15s' })
    await untilSuspended(t.sql, id)
    t.clock.leap(DAY)
    await until(() => (t.clock.advance(10), slow.now))
    t.clock.advance(15_000)
    slow.open()

    expect(await endOf(t, id)).toBe(3)
    expect(afterStep).toHaveBeenCalledOnce()
    expect(slow.names).toHaveLength(2)
    expect(await stepsOf(t.sql, id)).toEqual(['a day completed', 'slow completed'])
  },
)
