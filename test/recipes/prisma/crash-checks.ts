import assert from 'node:assert/strict'
import { test } from 'node:test'
import { defineHandlers } from 'millrace'
import { crashTest, fakeEffect } from 'millrace/testing'
import { mill as client } from './db.ts'
import { deliveries } from './deliveries.ts'
import { amountsOf, resetTenants } from './fixture.ts'
import { invoicing } from './invoices.ts'
import { createInvoice } from './jobs.ts'
import { receiveOrder } from './orders.ts'
import { wrappingModels } from './usual-extensions.ts'

const options = {
  database: { env: 'DATABASE_URL' },
  client,
  timeout: '1m',
} as const

void test('each tenant gets one invoice and one webhook, whatever the fault', async (t) => {
  const { points } = await crashTest(async (mill) => {
    await resetTenants()
    const post = fakeEffect<unknown>('post')
    globalThis.fetch = async (url, { headers } = {}) => {
      await post(url, { idempotencyKey: new Headers(headers).get('idempotency-key') ?? undefined })
      return new Response()
    }
    await receiveOrder('acme', { order: 7, cents: 100 })
    await receiveOrder('globex', { order: 7, cents: 200 })
    await mill.drain([invoicing, deliveries], { for: '1h' })
    await receiveOrder('acme', { order: 7, cents: 100 })

    await mill.assertNoLeaks()
    assert.deepEqual([await amountsOf('acme'), await amountsOf('globex')], [[100], [200]])
    assert.deepEqual(post.applied.map(String).toSorted(), [
      'https://acme.invalid/',
      'https://globex.invalid/',
    ])
  }, options)
  assert.match(points.join('\n'), /before the commit of .*Invoice/i)
  t.diagnostic(`${points.length} points`)
})

void test('with the usual extension, a fault doubles the invoice', async () => {
  const handlers = defineHandlers().handle(createInvoice, ({ tenant, cents }, run) =>
    run.transaction(wrappingModels(tenant), async (tx) => {
      await tx.invoice.create({ data: { tenantId: tenant, cents } })
    }),
  )
  const result = crashTest(async (mill) => {
    await resetTenants()
    await receiveOrder('acme', { order: 7, cents: 100 })
    await mill.drain(handlers)
    const { length } = await amountsOf('acme')
    assert.ok(length === 1, `${length} invoices`)
  }, options)
  await assert.rejects(result, { reason: 'assertion', message: /2 invoices/ })
})
