// @module-tag slow
import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { statementChannel } from '../../../src/core/contracts/telemetry.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })

test('background work that a request starts does not keep the async context of that request', async () => {
  const request = new AsyncLocalStorage<string>()
  await using bench = await setup()
  const { mill, schema } = bench
  const seen: unknown[] = []
  const sent = new Map<string, unknown>()
  const listener = (message: unknown): void => {
    const { origin, statement } = Object(message)
    if (origin?.schema === schema) sent.set(statement, request.getStore())
  }
  const worker = mill.worker().handle(visit, () => void seen.push(request.getStore()))
  await request.run('ada', async () => {
    await worker.start()
    await mill.lock('kept', { ttl: '3s' })
    const { id } = await mill.enqueue(visit, 'hers')
    await mill.jobs.wait(id)
  })

  statementChannel.start.subscribe(listener)
  try {
    await mill.enqueueMany(visit, ['a', 'b', 'c'])
    await until(() => seen.length === 4 && sent.has('renew_locks'))
  } finally {
    statementChannel.start.unsubscribe(listener)
  }
  expect(seen).toEqual([undefined, undefined, undefined, undefined])
  expect([...sent].filter(([, store]) => store !== undefined)).toEqual([])
})
