import { expect, test, vi } from 'vitest'
import { defineHandlers, defineJob, jsonOf, ResultNotStoredError, typed } from 'millrace'
import type { HookInput, Run } from 'millrace'
import { runHandler, testMill } from 'millrace/testing'
import { collect } from '../support/collect.ts'
import { poolOfFile } from '../support/file-database.ts'

const REFUSED = "Refused 'unstorable-value'"
const anything = typed<unknown>()
const refund = defineJob('refund', { input: typed<HookInput>() })
const quote = defineJob('quote', { input: jsonOf<unknown>(), result: anything })
const order = defineJob('order', { input: anything, result: anything, whenDead: refund })
const withMap = { total: 5, prices: new Map([['tea', 300]]) }

class Customer {
  get email(): string {
    return 'ada@example.com'
  }
}

type Parent = (run: Run<typeof order>) => unknown

async function start(parent: Parent) {
  const mill = await testMill({ database: await poolOfFile(), allow: ['lost-data'] })
  const child = vi.fn<() => unknown>(() => withMap)
  const drain = (handler = parent) =>
    mill.drain(
      defineHandlers()
        .handle(quote, child)
        .handle(refund, () => undefined)
        .handle(order, (_input, run) => handler(run)),
      { for: '1m' },
    )
  const { id } = await mill.enqueue(order, null)
  return { mill, id, child, drain, [Symbol.asyncDispose]: () => mill.close() }
}

const call: Parent = (run) => run.call(quote, null).catch(() => 'caught')
const gather: Parent = async (run) => {
  const results = await run.gather(quote, [null], { name: 'quote' })
  return run.step('sum', () => collect(results).catch(() => 'caught'))
}

test.each([
  ['run.call', call, withMap.total],
  ['run.gather', gather, [withMap.total]],
])(
  'with %s, a parent waits if the result of its child is not stored',
  async (_, parent, result) => {
    await using t = await start(parent)
    await expect(t.drain()).rejects.toThrow(/Refused 'unstorable-value'.*prices: a Map/s)
    expect(await t.mill.jobs.get(t.id)).toMatchObject({ state: 'pending', failures: 0 })
    expect(await collect(t.mill.jobs.list({ kind: 'quote' }))).toMatchObject([
      { state: 'completed' },
    ])
    expect(t.child).toHaveBeenCalledOnce()

    t.child.mockReturnValue(withMap.total)
    await t.mill.jobs.cancel(t.id)
    await t.mill.jobs.retry(t.id, { from: 'quote' })
    await t.drain()
    expect(await t.mill.jobs.get(t.id)).toMatchObject({ state: 'completed', result })
  },
)

test('a parent continues without that result once the kind declares none', async () => {
  await using t = await start(call)
  await expect(t.drain()).rejects.toThrow(REFUSED)
  await expect(t.mill.jobs.waitForStep(t.id, 'quote')).rejects.toThrow(ResultNotStoredError)
  expect(await collect(t.mill.jobs.steps(t.id))).toMatchObject([
    { value: undefined, error: { message: expect.stringContaining('prices: a Map') } },
  ])

  const withoutResult = defineJob('quote', { input: jsonOf<unknown>() })
  await t.mill.jobs.reschedule(t.id, { delay: 0 })
  await t.drain(async (run) => typeof (await run.call(withoutResult, null)))
  expect(await t.mill.jobs.get(t.id)).toMatchObject({ state: 'completed', result: 'undefined' })
  expect(t.child).toHaveBeenCalledOnce()
})

test('a job completes although its result is not stored, and only reading the result throws', async () => {
  await using t = await start(() => withMap)
  await t.drain()
  const job = await t.mill.jobs.wait(t.id)
  expect(JSON.parse(JSON.stringify(job))).toMatchObject({
    state: 'completed',
    resultNotStored: expect.stringContaining('prices: a Map'),
    note: expect.stringContaining('prices: a Map'),
  })
  expect(() => job.state === 'completed' && job.result).toThrow(ResultNotStoredError)
  expect(await t.mill.jobs.get(t.id, { text: true })).toMatchObject({ result: null })
})

test.each<[string, Parent]>([
  ['run.call', (run) => run.call(quote, withMap).catch(() => 'caught')],
  ['run.callMany', (run) => run.callMany(quote, [new Set()], { name: 'all' })],
  ['run.enqueue', (run) => run.enqueue(order, new Customer())],
  ['run.restart', (run) => run.restart(new Customer())],
])('an input that would lose data refuses the run in %s', async (_method, parent) => {
  await using t = await start(parent)
  await expect(t.drain()).rejects.toThrow(REFUSED)
  expect(await collect(t.mill.jobs.list())).toMatchObject([{ state: 'pending', failures: 0 }])
})

const file = Buffer.alloc(50_000_000)
const upload = defineJob('upload', { result: anything, carry: (): unknown => null })
const report = (handler: (run: Run<typeof upload>) => unknown) =>
  runHandler(
    defineHandlers({ allow: ['lost-data'] }).handle(upload, (_input, run) => handler(run)),
    upload,
  )

test.each<[string, unknown]>([
  ['a Buffer', file],
  ['a typed array', { file: new Uint8Array(file.buffer) }],
  ['a Buffer behind toJSON', { toJSON: () => ({ file }) }],
  ['many small Buffers', Array.from({ length: 50 }, () => file.subarray(0, 1_000_000))],
])('%s of 50 MB is rejected before it is converted', async (_what, value) => {
  const toJson = vi.spyOn(Buffer.prototype, 'toJSON')
  const tooLarge = expect.stringMatching(/binary data|Uint8Array/)
  const dead = { outcome: 'dead', error: { message: tooLarge } }
  expect(await report(() => value)).toMatchObject({ outcome: 'completed', note: tooLarge })
  expect(await report((run) => run.attach(value))).toMatchObject({ attachment: tooLarge })
  expect(await report((run) => run.step('get', () => value))).toMatchObject(dead)
  expect(await report((run) => run.enqueue(quote, value, { name: 'quote' }))).toMatchObject(dead)
  expect(await report((run) => ((run.carry = value), run.pause({ for: 1 })))).toMatchObject({
    outcome: 'dead',
  })
  expect(toJson).not.toHaveBeenCalled()
  toJson.mockRestore()
})

test('the keys of a Buffer that is the cause of an error are not listed', async () => {
  const keys = vi.spyOn(Object, 'keys')
  const cause = file.subarray(0, 2_000)
  const { error } = await report(() => Promise.reject(new Error('no PDF', { cause })))
  const isListed = keys.mock.calls.some(([value]) => value === cause)
  keys.mockRestore()
  expect(isListed).toBe(false)
  expect(error?.causes?.[0]?.message).toContain('(2000)')
})

test.each<[string, (run: Run<typeof upload>) => unknown]>([
  ['a pause', (run) => run.pause({ for: 1 })],
  ['a checkpoint', (run) => run.checkpoint()],
  ['a sleep', (run) => run.sleep('rest', '1h')],
])('a carry that is too large refuses the run at %s', { tags: ['slow'] }, async (_when, save) => {
  await using mill = await testMill({ database: await poolOfFile() })
  const { id } = await mill.enqueue(upload)
  const handlers = defineHandlers().handle(upload, (_input, run) => {
    run.carry = 'x'.repeat(100_000_001)
    return save(run)
  })
  await expect(mill.drain(handlers)).rejects.toThrow(/the carry cannot be stored: .*elsewhere/)
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
})
