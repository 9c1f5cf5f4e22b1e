import { getEventListeners } from 'node:events'
import { expect, test } from 'vitest'
import { anySignal } from '../../src/core/async/signals.ts'
import { defineJob, typed } from '../../src/index.ts'
import { liveHeap } from '../support/heap.ts'
import { setup } from '../support/mill.ts'
import { orders } from '../support/streams.ts'

test('combined signals get the reason of their source, which has one listener for all', () => {
  const [source, other] = [new AbortController(), new AbortController()]
  const signals = Array.from({ length: 20 }, () => anySignal([other.signal, source.signal]))
  expect(getEventListeners(source.signal, 'abort')).toHaveLength(1)
  signals[0]?.[Symbol.dispose]()
  source.abort('stop')
  expect(signals.map(({ reason }) => reason)).toEqual([undefined, ...Array(19).fill('stop')])
  expect(anySignal([other.signal, undefined, source.signal]).reason).toBe('stop')
  expect(getEventListeners(other.signal, 'abort')).toEqual([])
})

test('calls that have ended leave nothing on the signal of their caller', async () => {
  await using t = await setup()
  const { signal } = new AbortController()
  const { id } = await t.mill.enqueue(defineJob('mail'))
  await t.mill.jobs.cancel(id)
  await t.mill.jobs.wait(id, { signal })
  await t.mill.streams.offset(orders, await t.mill.publish(orders, { n: 1 }), { signal })
  const consuming = t.mill.consume(orders, { as: 'a', signal }, () =>
    Promise.reject(new Error('503')),
  )
  await expect(consuming).rejects.toThrow('503')
  expect(getEventListeners(signal, 'abort')).toEqual([])
})

test('a listener on the signal of a step with a timeout does not keep the input', async () => {
  await using t = await setup()
  const upload = defineJob('upload', { input: typed<object>(), steps: { timeout: '1m' } })
  const inputs: WeakRef<object>[] = []
  await t.mill.enqueueMany(
    upload,
    Array.from({ length: 20 }, (_, n) => ({ n })),
  )
  const worker = t.mill.worker().handle(upload, async (input, run) => {
    inputs.push(new WeakRef(input))
    await run.step('send', (_key, { signal }) => signal.addEventListener('abort', () => input))
  })
  await worker.run({ until: 'idle' })
  expect(inputs).toHaveLength(20)
  const countKept = () => liveHeap() && inputs.filter((input) => input.deref()).length
  await expect.poll(countKept).toBeLessThan(10)
})
