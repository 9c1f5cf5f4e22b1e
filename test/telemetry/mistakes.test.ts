import { expect, onTestFinished, test, vi } from 'vitest'
import { MISTAKES } from '../../src/core/mistakes.ts'
import { createWarnOnce } from '../../src/core/warn.ts'
import { defineHandlers, defineJob, defineOutbox, open, openFleet, typed } from '../../src/index.ts'
import type { Run } from '../../src/index.ts'
import { logNotices, stderrLogger } from '../../src/telemetry/logger.ts'
import { runHandler, testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'

const ship = defineJob('ship')
const bill = defineJob('bill')
const forgetAwait = (_input: unknown, run: Run): void => void run.sleep('pack', '1h')

function printed(): readonly object[] {
  const warnings: object[] = []
  const spy = vi
    .spyOn(stderrLogger, 'warn')
    .mockImplementation((facts, message) => void warnings.push({ ...facts, message }))
  onTestFinished(() => spy.mockRestore())
  return warnings
}

test('a worker logs each mistake once per kind, and an error after the transaction every time', () => {
  const warnings = printed()
  const origin = { schema: '', prefix: '' }
  onTestFinished(logNotices(origin, stderrLogger))
  let now = 0
  const warn = createWarnOnce({ origin, clock: { elapsed: () => (now += 86_400_000) } }, 'ada')
  for (const id of [1, 2]) {
    warn('many chunks.', { code: 'output-too-large', kind: 'ship', id })
    warn('many chunks.', { code: 'output-too-large', kind: 'bill', id })
    warn('large chunks.', { code: 'output-too-large', kind: 'bill', id })
    warn('it threw.', { code: 'error-after-transaction', kind: 'ship', id })
  }
  expect(warnings).toMatchObject([
    { kind: 'ship', message: `many chunks. ${MISTAKES['output-too-large'].rewrite}` },
    { kind: 'bill' },
    { kind: 'bill' },
    { code: 'error-after-transaction', id: 1 },
    { code: 'error-after-transaction', id: 2 },
  ])
})

test("a handler's allow covers its worker and the client, but no other kind or later drain", async () => {
  const warnings = printed()
  await using mill = await testMill({ database: await poolOfFile() })
  function handler(input: unknown, run: Run): void {
    mill.jobs.list({ queue: '*' })
    forgetAwait(input, run)
  }
  for (const kind of [ship, bill, bill]) await mill.enqueue(kind)
  await mill.drain(
    defineHandlers({ allow: ['ineffective-filter'] })
      .handle(ship, handler, { allow: ['missing-await'] })
      .handle(bill, handler),
  )
  await mill.enqueue(ship)
  await mill.drain(defineHandlers().handle(ship, handler))
  expect(warnings).toMatchObject([
    { code: 'missing-await', kind: 'bill' },
    { code: 'ineffective-filter', kind: 'ship' },
    { code: 'missing-await', kind: 'ship' },
  ])
})

test('a client and a batch handler silence only the codes that they allow', async () => {
  const warnings = printed()
  await using mill = await testMill({ database: await poolOfFile(), allow: ['missing-await'] })
  for (const kind of [ship, bill]) await mill.enqueue(kind)
  await mill.drain(
    defineHandlers()
      .handle(ship, forgetAwait)
      .handleMany(bill, () => void mill.jobs.list({ queue: '*' }), {
        size: 1,
        allow: ['ineffective-filter'],
      }),
  )
  expect(warnings).toEqual([])
  mill.jobs.list({ queue: '*' })
  expect(warnings).toMatchObject([{ code: 'ineffective-filter' }])
})

test('a drain reports a schedule that erases a carry, unless the handler allows it', async () => {
  const warnings = printed()
  await using mill = await testMill({ database: await poolOfFile() })
  const sync = defineJob('sync', { dedup: 'all', carry: 0 })
  function page(_input: unknown, run: Run<typeof sync>) {
    run.carry += 1
    return run.pause({ for: '1d' })
  }
  await mill.schedule('hourly', { every: '1h', kind: sync, overlap: 'allow' })
  await mill.drain(defineHandlers({ allow: ['progress-erased'] }).handle(sync, page), { for: '3h' })
  expect(warnings).toEqual([])
  await mill.drain(defineHandlers().handle(sync, page), { for: '3h' })
  expect(warnings).toMatchObject([{ code: 'progress-erased', kind: 'sync' }])
})

test("a delivery function's allow covers the client", async () => {
  const warnings = printed()
  await using mill = await testMill({ database: await poolOfFile() })
  const mails = defineOutbox('mails', { message: typed<string>() })
  const deliver = () => void mill.jobs.list({ queue: '*' })
  await mill.send(mails, 'a')
  await mill.drain(defineHandlers().deliver(mails, deliver, { allow: ['ineffective-filter'] }))
  expect(warnings).toEqual([])
  await mill.send(mails, 'b')
  await mill.drain(defineHandlers().deliver(mails, deliver))
  expect(warnings).toMatchObject([{ code: 'ineffective-filter', kind: 'mails' }])
})

test("a fleet's allow covers its members", async () => {
  const warnings = printed()
  await using t = await setup()
  const members = { a: { database: t.url, schema: t.schema } }
  await using fleet = await openFleet({ members, allow: ['ineffective-filter'] })
  const mill = await fleet.get('a')
  mill.jobs.list({ queue: '*' })
  await mill.enqueue(ship, undefined, { delay: '2h', expires: new Date(0) })
  expect(warnings).toMatchObject([{ code: 'expires-before-due', member: 'a' }])
})

test('runHandler prints a mistake unless it is allowed', async () => {
  const warnings = printed()
  const handlers = defineHandlers().handle(ship, forgetAwait)
  await runHandler(handlers, ship, undefined, { allow: ['missing-await'] })
  expect(warnings).toEqual([])
  await runHandler(handlers, ship)
  expect(warnings).toMatchObject([{ code: 'missing-await', kind: 'ship' }])
})

test('allow must be an array of strings', async () => {
  // @ts-expect-error -- not an array
  expect(() => defineHandlers({ allow: 'lost-data' })).toThrow('pass an array')
  // @ts-expect-error -- not a string
  await expect(open('memory:', { allow: [7] })).rejects.toThrow('pass an array')
})

test('allow ignores the code of a removed warning, and still applies the others', async () => {
  const warnings = printed()
  // @ts-expect-error -- the type lists only current codes
  const handlers = defineHandlers({ allow: ['step-without-context', 'missing-await'] })
  await runHandler(handlers.handle(ship, forgetAwait), ship)
  expect(warnings).toEqual([])
})

test("a handler's allow covers the merge of a job that it enqueues", async () => {
  const warnings = printed()
  await using mill = await testMill({ database: await poolOfFile() })
  const sync = defineJob('sync', { dedup: { key: 'ada', scope: 'live', rerun: true, due: 'new' } })
  const enqueueAt = (year: string) => mill.enqueue(sync, undefined, { at: new Date(year) })
  await mill.enqueue(sync)
  await mill.claim({ kinds: [sync] })
  await mill.enqueue(sync)
  await mill.enqueue(ship)
  const runs = await mill.drain(
    defineHandlers({ allow: ['ineffective-option'] }).handle(
      ship,
      async () => void (await enqueueAt('2101')),
    ),
  )
  expect(runs).toMatchObject([{ outcome: 'completed' }])
  expect(warnings).toEqual([])
  await enqueueAt('2102')
  expect(warnings).toMatchObject([{ code: 'ineffective-option', kind: 'sync' }])
})
