import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import type { JobKind, Middleware } from '../../../src/index.ts'
import { crashTest, replayJob, runHandler, testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { continueRefused } from '../../support/refused-jobs.ts'
import { gate } from '../../support/gate.ts'

const TIMESTAMP = Date.UTC(2030, 0, 1)
const REFUSED = "Refused 'timestamp-as-duration'"

const refund = defineJob('refund', { input: typed<unknown>() })
const mail = defineJob('mail')
const order = defineJob('order', { retry: { failures: 2 }, whenDead: refund })

async function open() {
  return testMill({ database: await poolOfFile() })
}

test('a refused workflow cannot catch the error, waits without a failure or hook, and continues with corrected code', async () => {
  await using mill = await open()
  const effects: string[] = []
  const release = (length: number) =>
    defineHandlers()
      .handle(refund, () => void effects.push('refund'))
      .handle(order, async (_, run) => {
        run.defer(() => effects.push('deferred'))
        await run.step('charge', () => void effects.push('charge'))
        await Promise.allSettled([run.sleep('wait', length)])
        await run.step('ship', () => void effects.push('ship'))
      })
  const { id } = await mill.enqueue(order)

  await expect(mill.drain(release(TIMESTAMP))).rejects.toThrow(REFUSED)
  await mill.drain(
    defineHandlers().handle(refund, () => undefined),
    { for: '400d' },
  )
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
  expect(await mill.jobs.count({ kind: refund })).toMatchObject({ value: 0 })
  expect(effects).toEqual(['charge', 'deferred'])

  await continueRefused(mill)
  await mill.drain(release(1_000), { for: '1m' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 0 })
  expect(effects.filter((effect) => effect !== 'deferred')).toEqual(['charge', 'ship'])
})

test('what follows a refused synchronous method is ignored, and the job keeps its last checkpoint', async () => {
  await using mill = await open()
  const importer = defineJob('import', { carry: { page: 0 } })
  const handlers = defineHandlers().handle(importer, async (_, run) => {
    run.carry.page = 1
    await run.checkpoint()
    run.carry.page = 2
    try {
      return run.pause({ for: TIMESTAMP })
    } catch {
      return undefined
    }
  })
  const { id } = await mill.enqueue(importer)
  await expect(mill.drain(handlers)).rejects.toThrow(REFUSED)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', carry: { page: 1 } })
})

test('in a workflow, a refused run.enqueue never settles, releases the locks of the handler, and ends its middleware', async () => {
  await using mill = await open()
  const reached: string[] = []
  const middleware: Middleware = async (_context, next) => {
    try {
      return await next()
    } finally {
      reached.push('middleware')
    }
  }
  const handlers = defineHandlers().handle(order, async (_, run) => {
    await run.step('charge', () => {})
    await mill
      .withLock('stock', { ttl: '1m' }, async () => {
        await run.enqueue(mail)
        await run
          .enqueue(mail, undefined, { delay: TIMESTAMP })
          .finally(() => reached.push('finally'))
      })
      .catch(() => reached.push('catch'))
  })
  await mill.enqueue(order)
  await expect(mill.drain(handlers, { middleware: [middleware] })).rejects.toThrow(REFUSED)
  expect(reached).toEqual(['middleware'])
  expect(await mill.withLock('stock', { ttl: '1m' }, () => 'free')).toBe('free')
  expect(await mill.jobs.count({ kind: mail })).toMatchObject({ value: 0 })
})

test('another handler gets the error, so that it frees what it holds, but cannot complete', async () => {
  await using mill = await open()
  const reached: unknown[] = []
  const handlers = defineHandlers().handle(order, async (_, run) => {
    await run.enqueue(mail, undefined, { delay: TIMESTAMP }).catch(() => reached.push('rollback'))
  })
  const { id } = await mill.enqueue(order)
  await expect(mill.drain(handlers)).rejects.toThrow(REFUSED)
  expect(reached).toEqual(['rollback'])
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})

test('a call on the client throws, and refuses the run only if the handler does not catch that', async () => {
  await using mill = await open()
  const call = () => mill.enqueue(mail, undefined, { delay: TIMESTAMP })
  const caught = await mill.enqueue(order)
  await mill.drain(defineHandlers().handle(order, () => Promise.allSettled([call()])))
  expect(await mill.jobs.get(caught.id)).toMatchObject({ state: 'completed' })

  const uncaught = await mill.enqueue(order)
  await expect(mill.drain(defineHandlers().handle(order, call))).rejects.toThrow(REFUSED)
  expect(await mill.jobs.get(uncaught.id)).toMatchObject({ state: 'pending', failures: 0 })
})

test.each<[string, (call: Promise<unknown>) => Promise<unknown>]>([
  ['Promise.any', (call) => Promise.any([Promise.reject(new Error('down')), call])],
  [
    'a disposer that fails',
    async (call) => {
      await using _connection = { [Symbol.asyncDispose]: () => Promise.reject(new Error('closed')) }
      await call
    },
  ],
])('the error of a call refuses the run also if %s has wrapped it', async (_title, wrap) => {
  await using mill = await open()
  const call = () => mill.enqueue(mail, undefined, { delay: TIMESTAMP })
  await mill.enqueue(order)
  const handlers = defineHandlers().handle(order, () => wrap(call()))
  await expect(mill.drain(handlers)).rejects.toThrow(REFUSED)
})

test('a wrapped refusal counts too, and the advice warns of the at-most-once step that it has ended', async () => {
  await using mill = await open()
  const remind = () =>
    mill.jobs.reschedule([], { delay: TIMESTAMP }).catch((cause: unknown) => {
      throw new Error('the reminder failed', { cause })
    })
  const handlers = defineHandlers().handle(order, (_, run) =>
    run.step('charge', remind, { atMostOnce: true }),
  )
  const { id } = await mill.enqueue(order)
  await expect(mill.drain(handlers)).rejects.toThrow(REFUSED)
  const { summary, reasons } = await mill.jobs.explain(id)
  expect(reasons[0]).toMatchObject({ isRepeatable: false })
  expect(summary).toContain('may run only once')
})

test('a step that causes the refusal is rolled back without a failed attempt, and a step beside it is recorded', async () => {
  await using mill = await open()
  const effects: string[] = []
  const refused = gate()
  const release = (isCorrected: boolean) =>
    defineHandlers().handle(order, async (_, run) => {
      await Promise.all([
        run.step('charge', async () => {
          await refused.enter('charge')
          effects.push('charge')
        }),
        run.transaction('book', async (tx) => {
          await tx.enqueue(mail)
          if (!isCorrected) await mill.enqueue(mail).catch(refused.open)
        }),
      ]).catch(() => effects.push('compensated'))
    })
  const { id } = await mill.enqueue(order)

  await expect(mill.drain(release(false))).rejects.toThrow("'enqueue-outside-transaction'")
  expect(await mill.jobs.count({ kind: mail })).toMatchObject({ value: 0 })
  await continueRefused(mill)
  await mill.drain(release(true))
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed', failures: 0 })
  expect(await mill.jobs.count({ kind: mail })).toMatchObject({ value: 1 })
  expect(effects).toEqual(['charge'])
})

test('the final transaction of a refused run rolls back, even if its function catches the error', async () => {
  await using mill = await open()
  const handlers = defineHandlers().handle(order, async (_, run) => {
    const transaction = run.transaction(async (tx) => {
      await tx.enqueue(mail)
      await mill.enqueue(mail).catch(() => undefined)
    })
    await transaction.catch(() => undefined)
  })
  const { id } = await mill.enqueue(order)
  await expect(mill.drain(handlers)).rejects.toThrow("'enqueue-outside-transaction'")
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  expect(await mill.jobs.count({ kind: mail })).toMatchObject({ value: 0 })
})

test('the error of a call on the client refuses the run if it leaves a step', async () => {
  await using mill = await open()
  const remind = () => mill.enqueue(mail, undefined, { delay: TIMESTAMP })
  const handlers = defineHandlers().handle(order, async (_, run) => {
    await run.step('remind', remind, { retry: { failures: 1 } }).catch(() => undefined)
  })
  const { id } = await mill.enqueue(order)
  await expect(mill.drain(handlers)).rejects.toThrow(REFUSED)
  await continueRefused(mill)
  await mill.drain(
    defineHandlers().handle(order, (_, run) =>
      run.step('remind', () => {}, { retry: { failures: 1 } }),
    ),
  )
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})

test('in a batch the refused call rejects, so that the other jobs end', async () => {
  await using mill = await open()
  const row = defineJob('row', { input: typed<number>() })
  const handlers = defineHandlers().handleMany(
    row,
    async (jobs) => {
      await Promise.allSettled(
        jobs.map(({ input, run }) => run.enqueue(mail, undefined, { delay: input })),
      )
    },
    { size: 2 },
  )
  const [wrong, right] = [await mill.enqueue(row, TIMESTAMP), await mill.enqueue(row, 5)]
  await expect(mill.drain(handlers, { for: '1m' })).rejects.toThrow(REFUSED)
  expect(await mill.jobs.get(wrong.id)).toMatchObject({ state: 'pending', failures: 0 })
  expect(await mill.jobs.get(right.id)).toMatchObject({ state: 'completed' })
})

test('the parent of a refused job keeps waiting, and the job can still be cancelled or expire', async () => {
  await using mill = await open()
  const parent = defineJob('parent')
  const parents = defineHandlers().handle(parent, (_, run) =>
    run.call(mail, undefined, { name: 'mail' }),
  )
  const mails = defineHandlers().handle(mail, (_, run) => run.pause({ for: TIMESTAMP }))
  const refuse = async <T>(enqueue: Promise<T>): Promise<T> => {
    await enqueue
    await expect(mill.drain([parents, mails])).rejects.toThrow(REFUSED)
    return enqueue
  }

  const waiting = await refuse(mill.enqueue(parent))
  await mill.drain(parents, { for: '30d' })
  expect(await mill.jobs.get(waiting.id)).toMatchObject({ state: 'pending', suspended: true })
  await mill.jobs.cancel(waiting.id)
  await mill.drain(parents)
  expect(await mill.jobs.count({ kind: mail, state: 'cancelled' })).toMatchObject({ value: 1 })

  const expiring = await refuse(mill.enqueue(mail, undefined, { expires: '1h' }))
  await mill.drain(parents, { for: '2h' })
  expect(await mill.jobs.get(expiring.id)).toMatchObject({ state: 'dead', reason: 'expired' })
})

test('a new name for a gather without results runs its children again, and nothing else', async () => {
  await using mill = await open()
  const effects: unknown[] = []
  const release = (part: JobKind, name: string) =>
    defineHandlers()
      .handle(order, async (_, run) => {
        await run.step('charge', () => void effects.push('charge'))
        const results = await run.gather(part, [undefined], { name })
        await run.step('read', async () => {
          for await (const result of results) effects.push(result)
        })
      })
      .handle(part, () => 7)
  await mill.enqueue(order)
  await expect(mill.drain(release(defineJob('part'), 'parts'))).rejects.toThrow('a new name')
  await continueRefused(mill)
  await mill.drain(release(defineJob('part', { result: typed<number>() }), 'parts with results'))
  expect(effects).toEqual(['charge', 7])
})

test('runHandler and crashTest throw a refusal, and replayJob reports it', async () => {
  await using mill = await open()
  const right = defineHandlers().handle(order, (_, run) => run.step('charge', () => {}))
  const wrong = defineHandlers().handle(order, async (_, run) => {
    await run.step('charge', () => {})
    return run.pause({ for: TIMESTAMP })
  })
  const { id } = await mill.enqueue(order)
  await mill.drain(right)

  await expect(runHandler(wrong, order)).rejects.toThrow(REFUSED)
  expect(await replayJob(mill, id, { handlers: wrong })).toMatchObject({
    isCompatible: false,
    error: { message: expect.stringContaining(REFUSED) },
  })
  const crashing = crashTest(async (own) => {
    await own.enqueue(order)
    await own.drain(wrong)
  })
  await expect(crashing).rejects.toThrow(REFUSED)
})
