// @module-tag slow
import { expect, test } from 'vitest'
import { defineJob, RateLimited } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { notices } from '../support/notices.ts'

const rate = { limit: 3, per: '1h' } as const

test('a worker that runs until idle names the queues in which a rate or a hold leaves jobs', async () => {
  await using t = await setup()
  using log = notices(t.schema)
  const kinds = [
    defineJob('spread', { queue: 'spread', limits: { rate } }),
    defineJob('tenants', {
      queue: 'tenants',
      group: () => 'acme',
      limits: { perGroup: { rate } },
    }),
    defineJob('burst', { queue: 'burst', limits: { rate: { ...rate, burst: 3 } } }),
  ]
  const held = defineJob('held', { queue: 'held', limits: { concurrency: 1 } })
  const worker = t.mill.worker().handle(held, () => {
    throw new RateLimited('1h')
  })
  for (const kind of kinds) worker.handle(kind, () => undefined)
  for (const kind of [...kinds, held])
    await t.mill.enqueueMany(kind, [undefined, undefined, undefined])

  await worker.run({ until: 'idle' })

  expect(log.messages.filter((message) => message.includes('leaves due jobs'))).toEqual([
    expect.stringContaining('in queue "spread", queue "tenants": the rate limit'),
    expect.stringContaining('in queue "held": they are on hold'),
  ])
})
