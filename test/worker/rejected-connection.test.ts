// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { rejection } from '../support/rejection.ts'
import { watchStatements } from '../support/statements.ts'

const pay = defineJob('pay', {
  input: typed<number>(),
  result: typed<{ paid: number }>(),
  retry: { failures: 1 },
})

const FULL = '(EMAXCONNSESSION) max clients reached in session mode'

test.each(['53300', 'XX000', '58000'])(
  'a pooler that rejects the connection of settlements once, with %s, costs no run its success',
  async (code) => {
    await using bench = await setup()
    let rejections = 1
    const reject = (startup: Buffer): Buffer | undefined =>
      startup.includes('millrace settle') && rejections-- > 0 ? rejection(FULL, code) : undefined
    await using proxy = await proxyTo(bench.url, { reject })
    await using proxied = await setup({ database: proxy.url, schema: bench.schema })
    const worker = proxied.mill.worker().handle(pay, (paid) => ({ paid }))
    await worker.start()
    const { id } = await bench.mill.enqueue(pay, 5)
    expect(await bench.mill.jobs.wait(pay, id)).toMatchObject({
      state: 'completed',
      result: { paid: 5 },
    })
    expect(await collect(bench.mill.jobs.journal(id))).toMatchObject([{ outcome: 'completed' }])
  },
)

test.each(['53300', 'XX000', '58000'])(
  'an enqueue whose connection is rejected with %s is retried',
  async (code) => {
    let rejections = 0
    const reject = (): Buffer | undefined => (rejections-- > 0 ? rejection(FULL, code) : undefined)
    await using bench = await setup()
    await using proxy = await proxyTo(bench.url, { reject })
    await using proxied = await setup({ database: proxy.url, schema: bench.schema })
    rejections = 2
    proxy.reset()
    expect(await proxied.mill.enqueue(pay, 5)).toMatchObject({ outcome: 'inserted' })
  },
)

test('an enqueue whose password is rejected fails at once', async () => {
  let isChanged = false
  const message = 'password authentication failed for user "app"'
  await using bench = await setup()
  await using proxy = await proxyTo(bench.url, {
    reject: () => (isChanged ? rejection(message, '28P01') : undefined),
  })
  await using proxied = await setup({ database: proxy.url, schema: bench.schema })
  isChanged = true
  proxy.reset()
  using statements = watchStatements(bench.schema)
  await expect(proxied.mill.enqueue(pay, 5)).rejects.toMatchObject({
    sqlstate: '28P01',
    retryable: false,
  })
  // One attempt may still find the connection that was reset.
  expect(statements.names.filter((name) => name.startsWith('enqueue')).length).toBeOneOf([1, 2])
})
