import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { HandlerOptions, Handlers, Middleware, Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../../support/file-database.ts'

const SLOW = { tags: ['slow'] }
const mail = defineJob('mail', { input: typed<unknown>() })
const order = defineJob('order', {
  carry: { next: 0, data: '' },
  retry: { backoff: { type: 'fixed', base: '1h', jitter: 0 } },
})
type Body = (run: Run<typeof order>) => unknown

const release = (body: Body, options?: HandlerOptions) =>
  defineHandlers().handle(order, (_, run) => body(run), options)

/** The follow-ups of one job. */
async function mailsOf(handlers: Handlers<string>): Promise<unknown[]> {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const mails: unknown[] = []
  const sender = defineHandlers().handle(mail, (input) => void mails.push(input))
  const { id } = await mill.enqueue(order)
  await mill.drain([handlers, sender], { for: '1d' })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'completed' })
  return mails
}

const failsOnce: Body = async (run) => {
  await run.enqueue(mail, run.number, { name: `mail ${run.number}` })
  run.carry.next += 1
  await run.checkpoint()
  if (run.carry.next === 1) throw new Error('declined')
}

const reminds: Body = async (run) => {
  await run.step('invoice', () => null)
  await run.enqueue(mail, 'pay', { name: 'reminder' })
  return run.number < 3 ? run.pause({ for: '1h' }) : null
}

const rollsBack: Body = (run) =>
  run
    .transaction(() =>
      run.enqueue(mail, 1, { name: 'mail' }).then(() => Promise.reject(new Error('no'))),
    )
    .catch(String)

test.each([
  ['a failed run are saved with its carry', failsOnce, [1, 2]],
  ['a workflow that pauses are written once', reminds, ['pay']],
  ['a rolled-back transaction are dropped', rollsBack, []],
])('the calls of %s', SLOW, async (_, body, mails) => {
  expect(await mailsOf(release(body))).toEqual(mails)
})

test('a batch handler saves its calls too', SLOW, async () => {
  const handlers = defineHandlers().handleMany(
    order,
    (jobs) => jobs.map(({ run }) => failsOnce(run)),
    { size: 2 },
  )
  expect(await mailsOf(handlers)).toEqual([1, 2])
})

test('the option followUps is rejected', () => {
  // @ts-expect-error -- a JavaScript caller
  expect(() => release(failsOnce, { followUps: 'per-run' })).toThrow(/followUps/)
})

test.each([0, 200_000])(
  'a repeated item gets two jobs with %i bytes in the carry',
  async (size) => {
    const handlers = release(async ({ carry, number, enqueue }) => {
      carry.data = 'x'.repeat(size)
      for (; carry.next < 60; carry.next += 1) {
        if (carry.next === 30 && number === 1) throw new Error('timeout')
        await enqueue(mail, carry.next === 55 ? 25 : carry.next, { name: `mail ${carry.next}` })
      }
    })
    expect(await mailsOf(handlers)).toHaveLength(60)
  },
)

const postpones: Middleware = ({ run }, next) =>
  run.number === 2 ? run.pause({ for: '1h' }) : next()

describe.each([true, false])('a named call (repeated: %s)', (isRepeated) => {
  const invoices: Body = async (run) => {
    if (isRepeated || run.number === 1) await run.enqueue(mail, 'invoice', { name: 'invoice' })
    run.carry.next = 1
    if (run.number === 1) throw new Error('timeout')
  }

  test('is written once if middleware postpones a run', async () => {
    expect(await mailsOf(release(invoices, { middleware: [postpones] }))).toEqual(['invoice'])
  })

  test('is written once if a workflow later pauses before its first step', SLOW, async () => {
    const handlers = release(async (run) => {
      if (run.number === 2) return run.pause({ for: '1h' })
      await run.step('charge', () => null)
      return invoices(run)
    })
    expect(await mailsOf(handlers)).toEqual(['invoice'])
  })
})

test('by default, each run without a step writes its named call', SLOW, async () => {
  const handlers = release(async (run) => {
    if (run.number === 1) await run.step('invoice', () => null)
    else await run.enqueue(mail, run.number, { name: 'reminder' })
    return run.number < 4 ? run.pause({ for: '1h' }) : null
  })
  expect(await mailsOf(handlers)).toEqual([2, 3, 4])
})
