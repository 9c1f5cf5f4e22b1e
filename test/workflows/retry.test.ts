import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import {
  startFlow,
  child,
  childrenOf,
  endOf,
  fail,
  flow,
  stepsOf,
  untilSuspended,
  workOnChildren,
} from './flows.ts'
import type { FlowHandler } from './flows.ts'
import { expectedOutcome } from './retry-model.ts'
import type { Part } from './retry-model.ts'

const giveUp = () => fail(new GiveUp('no'))
const order = defineJob('order', { signals: { go: typed<undefined>() }, retry: { failures: 1 } })
const task = defineJob('task', {
  input: typed<{ name: string; fails: boolean }>(),
  retry: { failures: 1 },
})

const anyPart = fc.record<Part>({
  type: fc.constantFrom('step', 'call', 'call-many', 'wait'),
  fails: fc.boolean(),
  onFailure: fc.constantFrom(
    'throw',
    'wrap',
    'ignore',
    'fall back',
    'notify and rethrow',
    'give up',
    'refund and give up',
  ),
})
// With `settled`, callMany throws nothing that could be thrown again.
const possiblePart = anyPart.filter(
  ({ type, onFailure }) => type !== 'call-many' || onFailure !== 'notify and rethrow',
)

test('a retry repeats what the model says', { tags: ['slow'] }, async () => {
  const database = await poolOfFile()
  const samples = await fc.sample(
    fc.tuple(
      fc.array(possiblePart, { minLength: 1, maxLength: 4 }),
      fc.option(fc.nat(2), { nil: undefined, freq: 2 }),
    ),
    { seed: 30, numRuns: 40 },
  )
  for (const [parts, from] of samples) {
    await using mill = await testMill({ database })
    const effects: string[] = []
    let isDown = true
    const effect = (name: string, fails = false) =>
      fails && isDown ? fail() : void effects.push(name)
    async function perform(run: Run<typeof order>, name: string, { type, fails }: Part) {
      if (type === 'step') await run.step(name, () => effect(name, fails))
      if (type === 'call') await run.call(task, { name, fails }, { name })
      if (type === 'wait') await run.waitFor(`go:${name}`, { timeout: '1s' })
      if (
        type === 'call-many' &&
        (await run.callMany(task, [{ name, fails }], { name, settled: true })).dead > 0
      )
        fail()
    }
    const handlers = defineHandlers()
      .handle(task, ({ name, fails }) => effect(name, fails))
      .handle(order, async (_input, run) => {
        for (const [index, part] of parts.entries()) {
          const { onFailure } = part
          await perform(run, String(index), part).catch(async (cause: unknown) => {
            if (onFailure.includes(' and ') || onFailure === 'fall back')
              await run.step(`after ${index}`, () => effect(`after ${index}`))
            if (onFailure === 'wrap') throw new Error('wrapped', { cause })
            if (onFailure.endsWith('give up')) throw new GiveUp('given up', { cause })
            if (onFailure.endsWith('throw')) throw cause
          })
        }
        await run.step('last', () => effect('last', true))
      })
    const { id } = await mill.enqueue(order)
    async function signalWaits(): Promise<void> {
      for (const [index, { fails }] of parts.entries())
        if (!fails || !isDown) await mill.signal(order, id, `go:${index}`)
    }
    await signalWaits()
    await mill.drain(handlers, { for: '1m' })
    isDown = false
    await signalWaits()
    const { items } = await mill.jobs.steps(id).page()
    const first = items.find(({ name }) => name === String(from) || name === `go:${from}`)
    await mill.jobs.retry(id, { from: first?.name })
    await mill.drain(handlers, { for: '1m' })

    const actual = { parts, from, state: (await mill.jobs.get(id))?.state, effects }
    expect(actual).toEqual({ parts, from, ...expectedOutcome(parts, from) })
  }
})

const SAGAS: readonly (readonly [string, (cause: unknown) => Error, boolean])[] = [
  ['throws the failure again', (cause) => Object(cause), true],
  ['wraps it', (cause) => new Error('wrapped', { cause }), true],
  ['throws it among others', (cause) => new AggregateError([cause]), true],
  ['gives up', (cause) => new GiveUp('refunded', { cause }), false],
]

test.each(SAGAS)(
  'a job of an earlier release that ran a step after its failure and %s',
  { tags: ['slow'] },
  async (_how, thrown, isRepeated) => {
    await using t = await setup()
    const calls: string[] = []
    const id = await startFlow(t.mill, async (run) => {
      await run.step('card', () => calls.push('card') && giveUp()).catch(() => null)
      await run
        .step('ship', () => calls.push('ship') && (run.number > 1 || giveUp()))
        .catch(async (error) => {
          await run.step('notify', () => calls.push('notify'))
          throw thrown(error)
        })
    })
    await endOf(t, id)
    await t.sql.query(
      `update steps set is_handled = null; update finished set error = (error::jsonb - 'failedSteps')::json`,
    )

    const { afterFailure } = await t.mill.jobs.retry(id)
    await endOf(t, id)
    expect(afterFailure).toEqual(isRepeated ? [{ kind: 'flow', step: 'notify' }] : undefined)
    expect(calls).toEqual(['card', 'ship', 'notify', ...(isRepeated ? ['ship'] : [])])
  },
)

test('a failure stays recorded if the job is cancelled while the next step has no outcome', async () => {
  await using t = await setup()
  const calls: string[] = []
  const id = await startFlow(t.mill, (run) =>
    run
      .step('card', () => calls.push('card') && giveUp())
      .catch(() =>
        run.step('debit', async () => {
          calls.push('debit')
          if (run.number === 1) await t.mill.jobs.cancel(run.id, { force: true })
        }),
      ),
  )
  expect(await endOf(t, id)).toBe('cancelled')
  await t.mill.jobs.retry(id)
  await endOf(t, id)
  expect(calls).toEqual(['card', 'debit', 'debit'])
})

test(
  'all parallel steps that failed are repeated if nothing followed them',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      const all = await Promise.allSettled(
        ['a', 'b'].map((name) => run.step(name, () => run.number > 1 || giveUp())),
      )
      return all.every(({ status }) => status === 'fulfilled') || giveUp()
    })
    await endOf(t, id)
    await t.mill.jobs.retry(id)
    expect(await endOf(t, id)).toBe(true)
  },
)

test('a child keeps a compensated failure when its parent is retried', async () => {
  await using t = await setup()
  const calls: string[] = []
  await workOnChildren(t.mill, (_number, run) =>
    run
      .step('ship', () => calls.push('ship') && giveUp())
      .catch(() => run.step('refund', () => calls.push('refund')).then(giveUp)),
  )
  const id = await startFlow(t.mill, (run) => run.call(child, 1))
  await endOf(t, id)
  await t.mill.jobs.retry(id)
  expect(await endOf(t, id)).toContain('dead: CallFailedError')
  expect(calls).toEqual(['ship', 'refund'])
})

test('with from, only completed steps get new keys, and keep them until they complete again', async () => {
  await using t = await setup()
  let keys: string[] = []
  let failing = 'ship'
  const handler: FlowHandler = async (run) => {
    for (const name of ['reserve', 'charge', 'ship'])
      await run.step(
        name,
        (key) => keys.push(key.replace(run.id, 'id')) && (name !== failing || giveUp()),
      )
  }
  const id = await startFlow(t.mill, handler)
  await endOf(t, id)
  async function retry(from?: string): Promise<readonly string[]> {
    keys = []
    await t.mill.jobs.retry(id, { from })
    await endOf(t, id)
    return keys
  }

  expect(await t.mill.jobs.retry(id, { from: 'charge', dryRun: true })).toEqual({
    matched: 1,
    applied: 0,
    next: null,
    repeated: [{ kind: 'flow', step: 'charge' }],
  })
  expect(await retry('charge')).toEqual(['id.1/charge', 'id/ship'])
  failing = 'reserve'
  expect(await retry('reserve')).toEqual(['id.2/reserve'])
  expect(await stepsOf(t.sql, id)).toEqual(['reserve failed'])
  expect((await t.mill.jobs.steps(id).page()).items).toHaveLength(1)
  failing = ''
  expect(await retry()).toEqual(['id.2/reserve', 'id.2/charge', 'id/ship'])
  expect(await stepsOf(t.sql, id)).toEqual([
    'reserve completed',
    'charge completed',
    'ship completed',
  ])
})

test(
  'an unknown step changes nothing, and jobs without the step are skipped',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    let jobs = 0
    const first = await startFlow(t.mill, (run) =>
      run.step(`step ${Math.min(2, (jobs += 1))}`, giveUp),
    )
    await endOf(t, first)
    const { id: second } = await t.mill.enqueue(flow)
    await endOf(t, second)

    await expect(t.mill.jobs.retry({ state: 'dead' }, { from: 'step 3' })).rejects.toThrow(
      'The steps are "step 1", "step 2".',
    )
    expect(await t.mill.jobs.retry({ state: 'dead' }, { from: 'step 2' })).toEqual({
      matched: 2,
      applied: 1,
      skipped: 1,
      next: null,
    })
    expect(await t.mill.jobs.get(first)).toMatchObject({ state: 'dead', run: 1 })
  },
)

test(
  'a signal by key is stored for a dead workflow, unless the key has a newer job',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const dedup = { key: 'order 7', scope: 'pending' } as const
    const id = await startFlow(t.mill, (run) => (run.number === 1 ? giveUp() : run.waitFor('go')), {
      dedup,
    })
    await endOf(t, id)
    expect(await t.mill.signal(flow, { dedupKey: dedup.key }, 'go', 'kept')).toEqual({
      matched: 0,
      applied: 0,
      stored: 1,
    })
    const newer = await t.mill.enqueue(flow, undefined, { dedup, delay: '1d' })
    await t.mill.jobs.cancel(newer.id)
    expect(await t.mill.signal(flow, { dedupKey: dedup.key }, 'other', 1)).toEqual({
      matched: 0,
      applied: 0,
    })
    expect(await t.mill.signal(flow, id, 'other', 1)).toEqual({ matched: 1, applied: 0, stored: 1 })

    await t.mill.jobs.retry(id)
    expect(await endOf(t, id)).toBe('kept')
  },
)

test(
  'a child that was cancelled with its parent keeps a signal for the retry',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const waiter = defineJob('waiter', {
      signals: { go: typed<number>() },
      result: typed<number>(),
    })
    await t.mill
      .worker()
      .handle(waiter, (_input, run) => run.waitFor('go'))
      .start()
    const id = await startFlow(t.mill, (run) => run.call(waiter))
    const [childId = ''] = await childrenOf(t.sql, id)
    for (const each of [id, childId]) await untilSuspended(t.sql, each)
    await t.mill.jobs.cancel(id)
    expect(await endOf(t, childId)).toBe('cancelled')

    expect(await t.mill.signal(waiter, childId, 'go', 7)).toMatchObject({ stored: 1 })
    await t.mill.jobs.retry(id)
    expect(await endOf(t, id)).toBe(7)
  },
)
