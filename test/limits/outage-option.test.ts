import { describe, expect, test, vi } from 'vitest'
import { defineHandlers, defineJob, RateLimited, typed } from '../../src/index.ts'
import type { Run } from '../../src/index.ts'
import { runHandler, testMill } from '../../src/testing/index.ts'
import { collect } from '../support/collect.ts'
import { poolOfFile } from '../support/file-database.ts'
import { NOON } from '../support/mill.ts'
import { openMill, UNAVAILABLE } from './provider.ts'

const call = defineJob('call', { input: typed<string>(), queue: 'provider' })

function runWith(handler: (run: Run) => Promise<unknown>, options = {}) {
  const handlers = defineHandlers().handle(call, async (_name, run) => void (await handler(run)))
  return runHandler(handlers, call, 'a', options)
}

describe('RateLimited with outage', () => {
  const outage = new RateLimited('30s', { cause: UNAVAILABLE, outage: true })
  const fail = () => Promise.reject(new Error('the page was not read', { cause: outage }))

  test('holds the queue and records its cause, but uses up no failure', async () => {
    await using mill = await openMill()
    const { id } = await mill.enqueue(call, 'a', { retry: { failures: 2 } })
    await mill.enqueue(call, 'b', { delay: '1s' })
    const handlers = defineHandlers().handle(call, () => Promise.reject(outage))
    expect(await mill.drain(handlers, { for: '29s' })).toMatchObject([{ input: 'a' }])
    await mill.drain(handlers, { for: '5m' })
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
    expect((await collect(mill.jobs.journal(id)))[0]).toMatchObject({
      outcome: 'retried',
      note: 'the provider is down: queue "provider" is on hold',
      error: { message: 'status 503', outageUntil: NOON + 30_000 },
    })
  })

  test('does the same for a manual claim', async () => {
    await using mill = await openMill()
    const { id } = await mill.enqueue(call, 'a')
    await mill.enqueue(call, 'b')
    const [handle] = await mill.claim({ kinds: [call], limit: 1 })
    await handle?.retry({ error: outage })
    expect(await mill.claim({ kinds: [call], limit: 1 })).toEqual([])
    expect(await collect(mill.jobs.journal(id))).toMatchObject([
      { outcome: 'retried', failures: 0, error: { message: 'status 503' } },
    ])
  })

  test('is named in the log', async () => {
    const warn = vi.fn<(facts: object, message: string) => void>()
    const logger = { warn, error: warn, info() {}, debug() {} }
    await using mill = await testMill({ database: await poolOfFile(), logger })
    await mill.enqueue(call, 'a')
    await mill.drain(
      defineHandlers().handle(call, () => Promise.reject(outage)),
      { for: '1s' },
    )
    expect(warn).toHaveBeenCalledWith(
      expect.objectContaining({ queue: 'provider' }),
      'the provider is down; the job runs again in 30s',
    )
  })

  test('records itself if it has no cause', async () => {
    const report = await runWith(() => Promise.reject(new RateLimited('1s', { outage: true })))
    expect(report.error?.message).toBe('the handler reported an outage')
  })

  test('does not repeat a handler that has seen its last attempt, and may have undone its work', async () => {
    const report = await runWith(
      async (run) => {
        if (run.isLastAttempt) throw outage
      },
      { failures: 49 },
    )
    expect(report).toMatchObject({ outcome: 'dead', error: { message: 'status 503' } })
  })

  test.each([
    ['outside a step', 'dead'],
    ['in a step', 'pending'],
  ])(
    'after the last attempt of a workflow was seen, thrown %s, leaves it %s',
    async (where, state) => {
      await using mill = await openMill()
      const { id } = await mill.enqueue(call, 'a', { retry: { failures: 1 } })
      const handlers = defineHandlers().handle(call, async (_name, run) => {
        await run.step('reserve', () => {})
        if (run.isLastAttempt && where === 'outside a step') throw outage
        await run.step('request', () => Promise.reject(outage))
      })
      await mill.drain(handlers, { for: '1s' })
      expect(await mill.jobs.get(id)).toMatchObject({ state })
    },
  )

  test.each(['handler', 'step'])('also counts as the cause of the error of a %s', async (where) => {
    await using mill = await openMill()
    const { id } = await mill.enqueue(call, 'a', { retry: { failures: 2 } })
    const handlers = defineHandlers().handle(call, (_name, run) =>
      where === 'step' ? run.step('read', fail) : fail(),
    )
    await mill.drain(handlers, { for: '5m' })
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  })
})
