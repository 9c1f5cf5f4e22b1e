// @module-tag slow
import { defineHandlers, defineJob, GiveUp } from 'millrace'
import type { JobKind, OutboxDefinition } from 'millrace'
import { testMill } from 'millrace/testing'
import { expect, test } from 'vitest'
import { poolOfFile } from '../../support/file-database.ts'
import { loadCode } from '../crashes/load.ts'
import { fakeConsole } from '../crashes/scenario.ts'
import { withOutage } from './scenario.ts'

const retry = { failures: 20, backoff: { type: 'exponential', base: '10s', cap: '1h' } } as const

test('the scenario detects that steps.retry blocks other jobs', async () => {
  const order = defineJob('order', { steps: { retry } })
  const outage = withOutage(({ mill, provider, play }) => {
    const charge = provider.service()
    const handlers = defineHandlers().handle(order, (_input, run) =>
      run.step('charge', (key) => charge(run.id, key)),
    )
    return play({ handlers: [handlers], start: () => mill.enqueue(order) })
  })
  await expect(outage).rejects.toThrow('an unrelated job waited')
})

test.each([
  { isApplied: true, state: 'completed' },
  { isApplied: false, state: 'dead' },
])(
  'waiting jobs end $state after the move from steps.retry to retry (applyOptions: $isApplied)',
  async ({ isApplied, state }) => {
    await using mill = await testMill({ database: await poolOfFile(), logger: false })
    const recoversAt = mill.now.getTime() + 3 * 3_600_000
    const handlersOf = (kind: JobKind) =>
      defineHandlers().handle(kind, async (_input, run) => {
        await run.sleep('wait', '30m')
        await run.step('charge', () => {
          if (mill.now.getTime() < recoversAt) throw new Error('503')
        })
      })
    const before = defineJob('order', { retry: { failures: 10 }, steps: { retry } })
    const both = defineJob('order', { retry, steps: { retry } })
    const after = defineJob('order', { retry })

    const retrying = await mill.enqueue(before)
    const sleeping = await mill.enqueue(before, undefined, { delay: '35m' })
    const delayed = await mill.enqueue(before, undefined, { delay: '1h' })
    await mill.drain(handlersOf(before), { for: '40m' })
    await mill.drain(handlersOf(both), { for: '10m' })
    if (isApplied) await mill.jobs.applyOptions(both)
    await mill.drain(handlersOf(after), { for: '1d' })

    for (const { id } of [retrying, sleeping, delayed])
      expect(await mill.jobs.get(id)).toMatchObject({ state })
  },
)

test("the outbox page's retry leaves a skipped message dead", async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const code = loadCode(['docs/guide/outbox-to-http.md', 'mill.jobs.retry('], {
    mill,
    console: fakeConsole(),
  })
  const webhooks = code.get<OutboxDefinition>('webhooks')
  for (const order of [8, 9]) await mill.send(webhooks, { order })
  await mill.drain(defineHandlers().deliver(webhooks, () => Promise.reject(new GiveUp('400'))))
  await mill.outboxes.skip(webhooks, 'order 8')

  await code.execute()

  const delivered: unknown[] = []
  await mill.drain(defineHandlers().deliver(webhooks, (message) => void delivered.push(message)))
  expect(delivered).toEqual([{ order: 9 }])
})
