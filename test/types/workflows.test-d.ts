// oxlint-disable vitest/expect-expect -- the compiler asserts: it rejects a @ts-expect-error over a
// line that compiles
import type { Sql, TransactionSql } from 'postgres'
import { expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import type {
  CallCounts,
  ChildOutcome,
  HookInput,
  JobStep,
  Listing,
  Mill,
  Run,
  Transaction,
} from '../../src/index.ts'

const ping = defineJob('ping')
const invoice = defineJob('invoice', {
  input: typed<{ order: string }>(),
  result: typed<{ pdf: string }>(),
})
const order = defineJob('order', {
  signals: {
    packed: typed<{ parcel: string }>(),
    rated: z.object({ score: z.string().transform(Number) }),
    stop: typed<undefined>(),
  },
})
interface Row {
  id: string
  at?: string | undefined
}
declare function rowOf(key: string): Promise<Row>
declare function ofAnyKind(run: Run): Promise<void>
declare const orders: AsyncIterable<{ order: string }>
declare const mill: Mill
declare const sql: Sql
declare const run: Run<typeof order>
declare const plain: Run<typeof ping>
declare const id: string

test('a step returns what its function returns, which must be JSON', async () => {
  expectTypeOf(await run.step('a', rowOf)).toEqualTypeOf<Row>()
  await run.step('a', () => undefined, { renamedFrom: 'b' })
  // @ts-expect-error -- a Date is not JSON
  await run.step('a', () => new Date())
  // @ts-expect-error -- a Map is not JSON
  await run.step('a', async () => ({ seen: new Map<string, number>() }))
  // @ts-expect-error -- a Response is not JSON
  await run.step('a', () => fetch('http://localhost/'))
  // @ts-expect-error -- the function is missing
  await run.step('a')
  // @ts-expect-error -- the name is missing
  await run.step(async () => 1)
})

test('a named transaction is a step with the transaction of its library', async () => {
  await run.transaction('a', async (tx) => {
    expectTypeOf(tx).toExtend<Transaction>()
    await tx.signal(order, id, 'stop')
  })
  const row = await run.transaction('a', sql, (tx) => {
    expectTypeOf(tx).toEqualTypeOf<TransactionSql>()
    return rowOf(id)
  })
  expectTypeOf(row).toEqualTypeOf<Row>()
  // @ts-expect-error -- a Date is not JSON
  await run.transaction('a', async () => new Date())
  // @ts-expect-error -- a Map is not JSON
  await run.transaction('a', sql, async () => new Map<string, string>())
})

test('a sleep takes a duration or a date', async () => {
  await run.sleep('a', '1d')
  await plain.sleep('a', new Date(0))
  // @ts-expect-error -- not a duration
  await run.sleep('a', '1 day')
})

test('signals are declared with schemas of JSON', () => {
  // @ts-expect-error -- a colon begins a suffix
  defineJob('a', { signals: { 'a:b': typed<string>() } })
  // @ts-expect-error -- a Date is not JSON
  defineJob('a', { signals: { at: typed<{ at: Date }>() } })
  // @ts-expect-error -- not a schema
  defineJob('a', { signals: { at: 'string' } })
})

test('a wait returns the data as the schema of its signal returns it', async () => {
  expectTypeOf(await run.waitFor('packed', { timeout: '7d' })).toEqualTypeOf<{ parcel: string }>()
  expectTypeOf(await run.waitFor(`rated:${id}`)).toEqualTypeOf<{ score: number }>()
  expectTypeOf(run.waitFor('stop')).toEqualTypeOf<Promise<undefined>>()
  // @ts-expect-error -- no such signal
  await run.waitFor('paked')
  // @ts-expect-error -- the kind has no signals
  await plain.waitFor('packed')
})

test('a sender passes what the schema of the signal takes', async () => {
  await mill.jobs.signal(order, id, 'rated:page 2', { score: '7' })
  await mill.jobs.signal(order, { queue: 'orders' }, 'stop')
  await sql.begin((tx) => mill.in(tx).signal(order, id, 'packed', { parcel: 'P-7' }))
  // @ts-expect-error -- data of another type
  await mill.jobs.signal(order, id, 'packed', { parcel: 7 })
  // @ts-expect-error -- the data is missing
  await mill.jobs.signal(order, id, 'packed')
  // @ts-expect-error -- a signal of another kind
  await mill.signal(ping, id, 'packed')
  // @ts-expect-error -- the kind is the first argument
  await mill.jobs.signal(order, { kind: 'order' }, 'packed', { parcel: 'a' })
})

test('a call takes the input of its kind and returns its result', async () => {
  expectTypeOf(await run.call(invoice, { order: 'a' })).toEqualTypeOf<{ pdf: string }>()
  expectTypeOf(run.callMany(invoice, orders)).toEqualTypeOf<Promise<void>>()
  expectTypeOf(await run.callMany(invoice, orders, { settled: true })).toEqualTypeOf<CallCounts>()
  await run.call(ping)
  await run.call(ping, undefined, { name: 'the second', delay: '1h' })
  // @ts-expect-error -- a child has no id of your own
  await run.call(ping, undefined, { id })
  // @ts-expect-error -- the input is missing
  await run.call(invoice)
  // @ts-expect-error -- delay or at, not both
  await run.call(ping, undefined, { delay: '1h', at: new Date(0) })
  // @ts-expect-error -- inputs of another type
  await run.callMany(invoice, [{ ordr: 'a' }])
})

test('gather yields the results of its kind, or their outcomes', async () => {
  type Pdf = { pdf: string }
  expectTypeOf(await run.gather(invoice, orders)).toEqualTypeOf<AsyncIterable<Pdf>>()
  expectTypeOf(await run.gather(invoice, orders, { name: 'all', settled: false })).toEqualTypeOf<
    AsyncIterable<Pdf>
  >()
  expectTypeOf(await run.gather(invoice, orders, { settled: id === '' })).toEqualTypeOf<
    AsyncIterable<Pdf | ChildOutcome<Pdf>>
  >()
  for await (const child of await run.gather(invoice, orders, { settled: true })) {
    if (child.state === 'completed') expectTypeOf(child.result).toEqualTypeOf<Pdf>()
    else expectTypeOf(child.error?.message).toEqualTypeOf<string | undefined>()
  }
  // @ts-expect-error -- inputs of another type
  await run.gather(invoice, [{ ordr: 'a' }])
  // @ts-expect-error -- run.call has no such option
  await run.call(invoice, { order: 'a' }, { settled: true })
})

test('a call of a kind without a result has the type void', async () => {
  const [silent, open] = [defineJob('silent'), defineJob('open', { result: typed<unknown>() })]
  expectTypeOf(run.call(silent)).toEqualTypeOf<Promise<void>>()
  expectTypeOf(await run.gather(silent, [undefined])).toEqualTypeOf<AsyncIterable<void>>()
  expectTypeOf(await run.call(open)).toBeUnknown()
})

test('the run of a kind with signals is a run', () => {
  mill.worker().use(defineHandlers().handle(order, (_input, own) => ofAnyKind(own)))
})

test('steps and children can be listed', async () => {
  expectTypeOf(mill.jobs.steps(id)).toEqualTypeOf<Listing<JobStep>>()
  for await (const job of mill.jobs.list({ parent: run.id, waiting: 'suspended' })) {
    expectTypeOf(job.parent).toEqualTypeOf<string | null>()
  }
})

const cart = defineJob('cart', {
  input: typed<{ items: readonly string[] }>(),
  signals: { add: typed<{ sku: string }>(), checkout: typed<undefined>() },
})

test('receive narrows the data by the signal, and returns null only with a timeout', () => {
  defineHandlers().handle(cart, async (_input, run) => {
    const event = await run.receive('event', ['add', 'checkout'])
    if (event.signal === 'add') expectTypeOf(event.data).toEqualTypeOf<{ sku: string }>()
    else expectTypeOf(event.data).toEqualTypeOf<undefined>()
    expectTypeOf(await run.receive('late', ['add'], { timeout: '1h' })).toBeNullable()
    // @ts-expect-error -- the kind does not declare it
    await run.receive('typo', ['ad'])
  })
})

test('restart takes the input of the kind', () => {
  defineHandlers().handle(cart, (_input, run) => {
    // @ts-expect-error -- the input is missing
    run.restart()
    // @ts-expect-error -- an item is a string
    run.restart({ items: [7] })
    return run.restart({ items: [] })
  })
})

test('a hook must accept the input of its job', () => {
  const release = defineJob('release', { input: typed<HookInput<{ sku: string }>>() })
  const report = defineJob('report', { input: typed<HookInput>() })
  const undo = defineJob('undo', { input: typed<HookInput<unknown, 'cancelled'>>() })
  defineJob('a', {
    input: typed<{ sku: string; count: number }>(),
    whenDead: release,
    whenCancelled: undo,
  })
  defineJob('b', { whenDead: report })
  // @ts-expect-error -- the hook needs a sku
  defineJob('c', { input: typed<{ count: number }>(), whenDead: release })
  // @ts-expect-error -- the hook does not expect the reasons of a death
  defineJob('d', { whenDead: undo })
  // @ts-expect-error -- it is not the input of a hook
  defineJob('e', { whenCancelled: cart })
})
