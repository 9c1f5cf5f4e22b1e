import { expect, test } from 'vitest'
import { defineJob, defineStream, typed } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const order = defineJob('order', { retry: { failures: 1 } })
const payment = defineJob('payment')

test.each([
  ['handler', 'at-stop'],
  ['handler', 'after-grace'],
  ['step', 'after-grace'],
] as const)('a %s whose wait is ended by close() has not failed (%s)', async (where, abort) => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(payment)
  await t.mill.enqueue(order)
  let isWaiting = false
  async function wait(): Promise<void> {
    isWaiting = true
    await t.mill.jobs.wait(id)
  }
  await t.mill
    .worker({ abort })
    .handle(order, (_, run) => (where === 'step' ? run.step('wait', wait) : wait()))
    .start()
  await until(() => isWaiting)
  await t.mill.close()
  expect((await t.sql.query('select outcome from journal')).rows).toEqual([{ outcome: 'released' }])
})

test('the current batch of a consumer can use mill.in during close()', async () => {
  await using t = await setup()
  using batch = gate()
  const stream = defineStream('orders', { data: typed<number>() })
  await t.mill.publish(stream, 1)
  const consumed = t.mill.consume(stream, { as: 'payments' }, async (_, tx) => {
    await batch.enter('first')
    await t.mill.in(tx).enqueue(payment)
  })
  await until(() => batch.now === 1)
  const closed = t.mill.close()
  batch.open()
  await Promise.all([consumed, closed])
  expect((await t.sql.query('select kind from jobs')).rows).toEqual([{ kind: 'payment' }])
})
