import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { beforeEach, test } from 'node:test'
import { defineHandlers, defineJob, typed, type HookInput } from 'millrace'
import { forTenant, mill, prisma } from './db.ts'
import { deleteTenant } from './delete-tenant.ts'
import { deliveries } from './deliveries.ts'
import { amountsOf, resetTenants, TENANTS } from './fixture.ts'
import { invoicing } from './invoices.ts'
import { createInvoice, webhooks } from './jobs.ts'
import { receiveOrder } from './orders.ts'
import { getJob, listJobs } from './status.ts'
import { wrappingEverything } from './usual-extensions.ts'

const ORDER = { tenant: 'acme', order: 7, cents: 100 }
const INVOICE = { data: { tenantId: 'acme', cents: 100 } }
const statesOf = async (tenant: string) => (await listJobs(tenant)).jobs.map(({ state }) => state)
const receive = async () => (await receiveOrder('globex', ORDER)).json()

async function claimable(): Promise<number[]> {
  const jobs = await mill.claim({ kinds: [createInvoice], limit: 50 })
  for (const job of jobs) await job.release()
  return TENANTS.map((tenant) => jobs.filter(({ input }) => input.tenant === tenant).length)
}

function enqueueOrders(tenant: string, length: number) {
  const orders = Array.from({ length }, (_, order) => ({ tenant, order, cents: order }))
  return mill.enqueueMany(createInvoice, orders)
}

beforeEach(async () => {
  await mill.jobs.remove({ group: TENANTS })
  await resetTenants()
})

void test('concurrent jobs write as their tenants, and leave no tenant on a connection', async () => {
  await enqueueOrders('acme', 4)
  await enqueueOrders('globex', 3)
  await mill.worker().use(invoicing).run({ until: 'idle' })
  assert.deepEqual(await amountsOf('acme'), [0, 1, 2, 3])
  assert.deepEqual(await amountsOf('globex'), [0, 1, 2])
  assert.equal(await prisma.invoice.count(), 0)
  const foreign = forTenant('globex').$transaction((tx) => tx.invoice.create(INVOICE))
  await assert.rejects(foreign, /row-level security/)
})

void test('a rollback undoes the row and the job, but not a query beside tx', async () => {
  const result = forTenant('acme').$transaction(async (tx) => {
    await tx.invoice.create(INVOICE)
    await mill.in(tx).enqueue(createInvoice, ORDER)
    await forTenant('acme').invoice.create({ data: { tenantId: 'acme', cents: 1 } })
    throw new Error('undo')
  })
  await assert.rejects(result, /undo/)
  assert.deepEqual([await amountsOf('acme'), await statesOf('acme')], [[1], []])
})

void test('with the usual extension, the row and the job survive a rollback', async () => {
  const result = wrappingEverything('acme').$transaction(async (tx) => {
    await tx.invoice.create(INVOICE)
    await mill.in(tx).enqueue(defineJob('plain', { group: 'acme' }))
    throw new Error('undo')
  })
  await assert.rejects(result, /undo/)
  assert.deepEqual([await amountsOf('acme'), await statesOf('acme')], [[100], ['pending']])
})

void test('the timeout of a step reaches Prisma', async (t) => {
  const begin = prisma.$transaction
  const spy = t.mock.fn(begin)
  prisma.$transaction = spy
  t.after(() => void (prisma.$transaction = begin))
  const workflow = defineJob('workflow', { group: 'acme', steps: { timeout: '2m' } })
  await mill.enqueue(workflow)
  const worker = mill.worker().handle(workflow, async (_input, run) => {
    await run.transaction('bill', forTenant('acme'), async (tx) => {
      await tx.invoice.create(INVOICE)
    })
  })
  await worker.run({ until: 'idle' })
  assert.deepEqual(spy.mock.calls[0]?.arguments[1], { timeout: 120_000 })
  assert.deepEqual(await amountsOf('acme'), [100])
})

void test('a repeated webhook gets the same id, and its body cannot choose the tenant', async () => {
  assert.deepEqual(await receive(), await receive())
  assert.deepEqual([await statesOf('acme'), await statesOf('globex')], [[], ['pending']])
})

void test("a 429 delays only that tenant's webhooks", async (t) => {
  t.mock.method(globalThis, 'fetch', async (url: string) => {
    const status = url.includes('acme') ? 429 : 200
    return new Response(null, { status, headers: { 'retry-after': '3600' } })
  })
  for (const tenant of TENANTS) {
    await mill.send(webhooks, { tenant, invoice: 'a' })
    await mill.worker().use(deliveries).run({ until: 'idle' })
  }
  assert.deepEqual([await statesOf('acme'), await statesOf('globex')], [['pending'], ['completed']])
})

void test("an override changes only that tenant's limit", async () => {
  for (const tenant of TENANTS) await enqueueOrders(tenant, 12)
  await mill.queues.limit('invoices', { concurrency: 10 }, { group: 'acme' })
  assert.deepEqual(await claimable(), [10, 2])
  await mill.queues.limit('invoices', {}, { group: 'acme' })
  assert.deepEqual(await claimable(), [2, 2])
})

void test('a tenant sees all its jobs, newest first, and no others', async () => {
  const [foreign] = await enqueueOrders('globex', 1)
  const ids = (await enqueueOrders('acme', 60)).map(({ id }) => id)
  const listed: string[] = []
  let cursor: string | null = null
  do {
    const { jobs, next } = await listJobs('acme', cursor)
    listed.push(...jobs.map(({ id }) => id))
    cursor = next
  } while (cursor !== null)
  assert.deepEqual(listed, ids.toReversed())
  assert.deepEqual(await statesOf('ACME'), [])
  assert.deepEqual(await getJob('globex', foreign.id), { id: foreign.id, state: 'pending' })
  assert.equal(await getJob('acme', foreign.id), null)
  assert.equal(await getJob('acme', 'no id'), null)
  // @ts-expect-error a request without an id
  await assert.rejects(getJob('acme', undefined), /"id" got undefined/)
  // @ts-expect-error a session without a tenant
  await assert.rejects(listJobs(undefined), /"group" got undefined/)
})

void test('a deletion includes what a running job enqueues, and spares other tenants', async () => {
  for (const tenant of TENANTS) await enqueueOrders(tenant, 1)
  await mill.worker().use(invoicing).run({ until: 'idle' })
  const slow = defineJob('slow', { group: 'acme' })
  const events = new EventEmitter()
  const started = once(events, 'started')
  const worker = mill.worker().handle(slow, async (_input, run) => {
    events.emit('started')
    await once(run.signal, 'abort')
    await mill.enqueue(createInvoice, ORDER)
  })
  await worker.start()
  await mill.enqueue(slow)
  await started

  const signal = AbortSignal.timeout(60_000)
  await deleteTenant('acme', signal)
  await worker.stop()
  assert.deepEqual([await amountsOf('acme'), await statesOf('acme')], [[], []])

  await deleteTenant('acme', signal)
  // @ts-expect-error a session without a tenant
  await assert.rejects(deleteTenant(undefined, signal), { code: 'INVALID_OPTION' })
  assert.deepEqual(await amountsOf('globex'), [0])
  assert.deepEqual(await statesOf('globex'), ['pending', 'completed'])
})

void test('children and follow-ups inherit no group, and a deletion finds children and hooks', async () => {
  const [child, next] = [defineJob('child'), defineJob('next')]
  const hook = defineJob('hook', { input: typed<HookInput>() })
  const parent = defineJob('parent', { group: 'acme', whenCancelled: hook })
  const first = defineJob('first', { group: 'acme' })
  const handlers = defineHandlers()
    .handle(parent, async (_input, run) => void (await run.call(child)))
    .handle(first, async (_input, run) => void (await run.enqueue(next)))
    .handle(hook, () => {})
  await mill.enqueue(parent)
  await mill.enqueue(first)
  await mill.worker().use(handlers).run({ until: 'idle' })
  assert.equal((await mill.jobs.count()).value, 4)
  assert.deepEqual(await statesOf('acme'), ['completed', 'pending'])

  await using worker = mill.worker().use(handlers)
  await worker.start()
  await deleteTenant('acme', AbortSignal.timeout(60_000))
  const { items } = await mill.jobs.list().page()
  assert.deepEqual(
    items.map(({ kind }) => kind),
    ['next'],
  )
})
