import { setImmediate } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { Middleware, Run } from 'millrace'
import { crashTest, runHandler, testMill } from 'millrace/testing'
import { fakeService } from '../support/fake-service.ts'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { child, endOf, fail, flow } from './flows.ts'
import type { Flow } from './flows.ts'

// Vitest fails on an unhandled rejection, so each test also shows that there is none.

type Log = (text: string) => void

function forget(branch: (item: string) => Promise<unknown>): void {
  for (const item of ['a', 'b']) void branch(item)
}

async function play(handler: (run: Run<Flow>, log: Log) => unknown, middleware: Middleware[] = []) {
  const warnings: unknown[] = []
  const warn = ({ code }: { code?: unknown }): void => void (code && warnings.push(code))
  const logger = { warn, error: warn, info() {}, debug() {} }
  await using mill = await testMill({ database: await poolOfFile(), logger })
  const effects: string[] = []
  const log: Log = (text) => void effects.push(text)
  const handlers = defineHandlers({ middleware })
    .handle(flow, (_input, run) => handler(run, log))
    .handle(child, (number) => (number < 0 ? fail(new GiveUp('negative')) : log('child')))
  const { id } = await mill.enqueue(flow)
  await mill.drain(handlers, { for: '1d' })
  await mill.signal(flow, id, 'go', null)
  await mill.drain(handlers, { for: '1d' })
  const job = await mill.jobs.get(id)
  const error = job?.state === 'dead' ? job.error?.message : undefined
  return { state: job?.state, error, effects: effects.toSorted(), warnings }
}

async function fulfil(run: Run<Flow>, log: Log): Promise<void> {
  await run.step('charge', () => log('charge'))
  await run.step('ship', () => log('ship'))
}

const passThrough: Middleware = (_context, next) => next()
const SHIPPED = { state: 'completed', effects: ['charge a', 'charge b', 'ship a', 'ship b'] }

describe.each([
  ['without middleware', []],
  ['with middleware', [passThrough]],
])('%s', (_, middleware) => {
  const options = slowUnless(middleware.length === 0)

  test.each<[string, (run: Run<Flow>, item: string) => unknown]>([
    ['does nothing', () => undefined],
    ['sleeps', (run, item) => run.sleep(`sleep ${item}`, '1h')],
    ['reads its history', (run) => run.history()],
    [
      'retries a step',
      (run, item) => run.step(`try ${item}`, (_key, { attempt }) => attempt > 1 || fail()),
    ],
    [
      'races a wait against a sleep',
      (run, item) => Promise.race([run.receive(`wait ${item}`, ['other']), run.sleep(item, '1h')]),
    ],
  ])('a forgotten branch that %s between its steps ends first', options, async (_what, between) => {
    const result = await play(
      (run, log) =>
        forget(async (item) => {
          await run.step(`charge ${item}`, () => log(`charge ${item}`))
          await between(run, item)
          await run.transaction(`ship ${item}`, () => log(`ship ${item}`))
        }),
      middleware,
    )
    expect(result).toMatchObject({ ...SHIPPED, warnings: [] })
  })

  test.each<[string, (run: Run<Flow>, item: string) => unknown, string]>([
    ['a step gives up', (run, item) => run.step(item, () => fail(new GiveUp('no'))), 'no'],
    ['a child dies', (run, name) => run.call(child, -1, { name }), 'negative'],
    ['a wait times out', (run, item) => run.waitFor(`other:${item}`, { timeout: 1 }), 'arrive'],
    ['a name repeats', (run) => run.step('same', () => 1), 'exists already'],
  ])('the job is dead if %s in a forgotten branch', options, async (_what, work, message) => {
    const result = await play(
      (run) =>
        forget(async (item) => {
          await run.step(`charge ${item}`, () => 1)
          await work(run, item)
        }),
      middleware,
    )
    expect(result).toMatchObject({ state: 'dead', error: expect.stringContaining(message) })
  })
})

test('forgotten branches can share an earlier wait, and call children', async () => {
  const result = await play(async (run, log) => {
    const approval = run.waitFor('go')
    await Promise.race([approval, run.step('prepare', () => 1)])
    forget(async (name) => {
      await run.step(`ask ${name}`, () => 1)
      await approval
      await run.call(child, 1, { name })
      await run.step(`ship ${name}`, () => log('ship'))
    })
  })
  expect(result).toMatchObject({ state: 'completed', effects: ['child', 'child', 'ship', 'ship'] })
})

test('an unused call ends first, although later steps were awaited', async () => {
  const result = await play(async (run) => {
    void run.call(child, 1, { delay: '1h' })
    await run.transaction('book', () => 1)
  })
  expect(result).toMatchObject({ state: 'completed', effects: ['child'], warnings: [] })
})

test.each<[string, (run: Run<Flow>) => unknown]>([
  ['has given up', (run) => run.step('mail', () => fail(new GiveUp('no')))],
  ['was rejected', (run) => run.call(child, 1, { name: '' })],
])('the job is dead if an unused call %s before the handler returns', async (_how, start) => {
  const result = await play(async (run) => {
    void start(run)
    await run.sleep('later', '1h')
  })
  expect(result.state).toBe('dead')
})

test('a branch that has lost a race does not continue beside forgotten steps', async () => {
  const result = await play(async (run, log) => {
    async function remind(): Promise<void> {
      await run.sleep('before the reminder', '2h')
      await run.step('remind', () => log('remind'))
    }
    await Promise.race([remind(), run.sleep('deadline', '1h')])
    void run.call(child, 1, { delay: '5h' })
  })
  expect(result).toMatchObject({ state: 'completed', effects: ['child'], warnings: [] })
})

test.each<[string, (run: Run<Flow>) => unknown]>([
  ['is unused', (run) => void run.waitFor('other')],
  ['is raced against no work', (run) => Promise.race([Promise.resolve(), run.waitFor('other')])],
])('a wait that %s does not hold the job', async (_how, handler) => {
  expect(await play(handler)).toMatchObject({ state: 'completed', warnings: [] })
})

describe.each([
  ['without middleware', []],
  ['with middleware', [passThrough]],
])('%s, a race that is decided at once', (_, middleware) => {
  test('does not continue its loser', async () => {
    const result = await play(async (run, log) => {
      const cancelled = run.sleep('deadline', '1m').then(() => 'too late')
      await run.sleep('cooling off', '1h')
      await Promise.race([cancelled, fulfil(run, log)])
    }, middleware)
    expect(result.state).toBe('completed')
    expect(result.effects).not.toContain('ship')
  })

  test('does not wait for a child', async () => {
    const result = await play(
      (run) => Promise.race([run.call(child, 1, { delay: '30d' }), Promise.resolve()]),
      middleware,
    )
    expect(result).toMatchObject({ state: 'completed', effects: [] })
  })

  test('is refused if it looks like a forgotten branch', async () => {
    const racing = play(
      (run, log) => Promise.race([Promise.resolve(), fulfil(run, log)]),
      middleware,
    )
    await expect(racing).rejects.toThrow(/Refused 'missing-await'.+allow.+Promise\.all/)
  })
})

test('a race that the handler allows completes without its loser', async () => {
  const steps: string[] = []
  const handlers = defineHandlers().handle(
    flow,
    (_input, run) =>
      Promise.race([Promise.resolve(), fulfil(run, (name) => void steps.push(name))]),
    { allow: ['missing-await'] },
  )
  expect(await runHandler(handlers, flow)).toMatchObject({ outcome: 'completed' })
  expect(steps).not.toContain('ship')
})

test('a handler that catches the error of one step need not await the other', async () => {
  const result = await play(async (run, log) => {
    const hotel = run.step('hotel', () => fail(new GiveUp('full')))
    const car = run.step('car', () => fail(new GiveUp('none left')))
    try {
      await hotel
      await car
    } catch {
      await run.step('refund', () => log('refund'))
    }
  })
  expect(result).toMatchObject({ state: 'completed', effects: ['refund'] })
})

test('a branch that begins with a sleep gets a warning', async () => {
  const result = await play((run) => forget(async (item) => [await run.sleep(item, '1h')]))
  expect(result).toMatchObject({ state: 'completed', warnings: ['missing-await'] })
})

test('a branch that outlasts its run outside of steps gets a warning, and no error', async () => {
  const result = await play((run, log) =>
    forget(async (item) => {
      await run.step(`charge ${item}`, () => 1)
      await new Promise<void>((resolve) => run.defer(resolve))
      await run.step(`ship ${item}`, () => log('ship'))
    }),
  )
  expect(result).toMatchObject({ state: 'completed', effects: [], warnings: ['missing-await'] })
})

test('middleware continues after forgotten steps, and gets the outcomes of its own', async () => {
  const order: string[] = []
  const audit: Middleware = async ({ run }, next) => {
    await Promise.all([run.step('audit', () => 1), next()])
    await run.step('flush', () => fail(new GiveUp('no'))).catch(() => order.push('flush'))
  }
  const result = await play(
    async (run) => {
      await setImmediate()
      forget(async (item) => void (await run.step(item, () => order.push(item))))
    },
    [audit],
  )
  expect([result.state, ...order]).toEqual(['completed', 'a', 'b', 'flush'])
})

test('a loser that starts steps while middleware is busy is not forgotten', async () => {
  await using t = await setup()
  let mails = 0
  const flush: Middleware = async (_context, next) => {
    await next()
    const atStop = mails
    await until(() => mails > atStop + 1)
  }
  const worker = t.mill.worker({ middleware: [flush] }).handle(flow, async (_input, run) => {
    async function sendAll(): Promise<void> {
      for (let index = 0; index < 5_000; index += 1) await run.step(`${index}`, () => (mails += 1))
    }
    await Promise.race([sendAll(), run.step('stop', () => until(() => mails > 2))])
  })
  await worker.start()
  await endOf(t, (await t.mill.enqueue(flow)).id)
  expect(mails).toBeLessThan(5_000)
})

test.each(['pause', 'restart'])('a %s follows the forgotten steps of its page', async (how) => {
  await using mill = await testMill({ database: await poolOfFile() })
  const pages = defineJob('pages', { carry: 0 })
  const shipped: string[] = []
  const handlers = defineHandlers().handle(pages, (_input, run) => {
    const page = how === 'pause' ? run.carry : shipped.length >> 1
    if (page === 2) return undefined
    forget(async (item) => {
      await run.step(`pack ${page}${item}`, (_key, { attempt }) => attempt > 1 || fail())
      await run.sleep(`wait ${page}${item}`, '1h')
      await run.step(`ship ${page}${item}`, () => shipped.push(`${page}${item}`))
    })
    run.carry += 1
    return how === 'pause' ? run.pause({ for: '1m' }) : run.restart()
  })
  await mill.enqueue(pages)
  await mill.drain(handlers, { for: '1d' })
  expect(shipped.toSorted()).toEqual(['0a', '0b', '1a', '1b'])
})

test('forgotten steps take effect once despite faults', { tags: ['slow'], timeout: 120_000 }, () =>
  crashTest(async (mill) => {
    const api = fakeService<string>('api')
    const handlers = defineHandlers().handle(flow, (_input, run) => {
      void (async () => {
        await run.step('charge', (key) => api('charge', key))
        await run.sleep('pack', '1h')
        await run.step('ship', (key) => api('ship', key))
      })()
    })
    const { id } = await mill.enqueue(flow, undefined, { retry: { failures: 10 } })
    await mill.drain(handlers, { for: '1d' })
    expect(api.applied).toEqual(['charge', 'ship'])
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  }),
)

test.each<[string, (run: Run<Flow>) => unknown]>([
  ['returns', () => undefined],
  ['pauses', (run) => run.pause({ for: '1m' })],
  ['restarts', (run) => run.restart()],
])('the job is dead if its handler catches a repeated name and %s', async (_how, end) => {
  const result = await play(async (run, log) => {
    for (const to of ['a', 'a', 'b']) await run.step(to, () => log(to)).catch(() => null)
    return end(run)
  })
  const error = expect.stringContaining('the step "a" exists already')
  expect(result).toMatchObject({ state: 'dead', error, effects: ['a'] })
})

test.each([
  ['returns', 'dead'],
  ['restarts', 'completed'],
])('if a handler catches the limit of results and %s, the job is %s', async (how, state) => {
  let hasRestarted = false
  const result = await play(async (run) => {
    if (hasRestarted) return undefined
    for (let page = 0; page < 33; page += 1)
      await run.step(`${page}`, () => 'x'.repeat(250_000)).catch(() => null)
    hasRestarted = how === 'restarts'
    return hasRestarted ? run.restart() : undefined
  })
  expect(result.state).toBe(state)
})

test('a handler can recover from an input that is too large', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const render = defineJob('render', { input: typed<string>() })
  const handlers = defineHandlers()
    .handle(render, () => undefined)
    .handle(flow, (_input, run) =>
      run
        .call(render, 'x'.repeat(300_000))
        .catch(() => run.call(render, 'a link', { name: 'by link' })),
    )
  const { id } = await mill.enqueue(flow)
  await mill.drain(handlers)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})
