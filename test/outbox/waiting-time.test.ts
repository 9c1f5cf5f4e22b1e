import { defineJob, defineOutbox, typed } from 'millrace'
import { metrics } from 'millrace/metrics'
import { expect, test } from 'vitest'
import { gate } from '../support/gate.ts'
import { manualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'

// A message is due from the moment that it gets the turn of its key, not from the moment that it was sent.

const hooks = defineOutbox('hooks', {
  message: typed<string>(),
  key: (tenant) => tenant,
  onDead: 'continue',
})
const reset = defineJob('reset')

test('a new job and a quiet key wait for one message of each busy key, not for the backlog', async () => {
  await using t = await manualSetup()
  const busy = Array.from({ length: 12 }, (_, at) => `tenant ${at}`)
  const backlog = Array.from({ length: 5 }, () => busy).flat()
  await Promise.all(backlog.map((tenant) => t.mill.send(hooks, tenant)))
  const order: string[] = []
  async function record(name: string): Promise<void> {
    order.push(name)
    t.clock.advance(100)
    if (order.length === 1) await Promise.all([t.mill.enqueue(reset), t.mill.send(hooks, 'quiet')])
    t.clock.advance(100)
  }
  await t.mill
    .worker({ concurrency: 1, ahead: 0 })
    .deliver(hooks, record)
    .handle(reset, () => record('reset'))
    .start()
  await until(() => order.includes('reset') && order.includes('quiet'))
  // The turn of the quiet key may be chosen one round later.
  expect(order.slice(0, 2 * busy.length + 2)).toEqual(expect.arrayContaining(['reset', 'quiet']))
})

test('the time behind an earlier message of the key is not a wait for a worker', async () => {
  await using t = await manualSetup()
  await Promise.all([t.mill.send(hooks, 'acme'), t.mill.send(hooks, 'acme')])
  using receiver = gate()
  const worker = t.mill.worker().deliver(hooks, (tenant) => receiver.enter(tenant))
  await worker.start()
  await until(() => receiver.names.length === 1)
  t.clock.advance(8_000)
  receiver.open()
  await until(() => receiver.names.length === 2)
  await worker.stop()
  t.clock.advance(20_000)
  const waits = async (part: string): Promise<number> => {
    const pattern = new RegExp(`^millrace_wait_seconds_${part}\\S* (.*)$`, 'm')
    return Number(pattern.exec(await metrics(t.mill).text())?.[1])
  }
  await until(async () => (await waits('count')) === 2)
  expect(await waits('sum')).toBeLessThan(1)
})
