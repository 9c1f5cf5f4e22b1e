import { AsyncResource } from 'node:async_hooks'
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import type { Logger, MistakeCode } from '../../src/index.ts'
import { testMill } from '../../src/testing/index.ts'
import { poolOfFile } from '../support/file-database.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

function recordMistakes(): { mistakes: object[]; logger: Logger } {
  const mistakes: object[] = []
  const warn = (facts: object): void => void ('code' in facts && mistakes.push(facts))
  return { mistakes, logger: { warn, error() {}, info() {}, debug() {} } }
}

const allowIf = (variant: string, code: MistakeCode): MistakeCode[] =>
  variant === 'allow' ? [code] : []

describe('enqueue-outside-transaction', () => {
  const code = 'enqueue-outside-transaction'
  test.each([
    ['mill.enqueue', 0, true],
    ['mill.enqueueMany in a named transaction', 0, true],
    ['tx.enqueue', 1, false],
    ['a callback that outlives the transaction', 1, false],
    ['allow', 2, false],
  ])(
    'with %s, a rollback and a commit write %i jobs; is refused: %s',
    async (variant, jobs, isRefused) => {
      await using context = await setup()
      const { mill } = context
      const ship = defineJob('ship')
      const book = defineJob('book', {
        retry: { failures: 2, backoff: { type: 'fixed', base: 1 } },
      })
      let callback: (() => Promise<unknown>) | undefined
      const worker = mill.worker().handle(
        book,
        (_, run) => {
          async function write(tx: Pick<typeof mill, 'enqueue'>): Promise<void> {
            if (variant.includes('callback'))
              callback = AsyncResource.bind(() => mill.enqueue(ship))
            else if (variant.includes('Many')) await mill.enqueueMany(ship, [undefined])
            else await (variant === 'tx.enqueue' ? tx : mill).enqueue(ship)
            if (run.number === 1) throw new Error('out of stock')
          }
          return variant.includes('named') ? run.transaction('book', write) : run.transaction(write)
        },
        { allow: allowIf(variant, code) },
      )
      await worker.start()
      const { id } = await mill.enqueue(book)
      const end = await until(async () => {
        const { state, reasons } = await mill.jobs.explain(id)
        return reasons[0]?.code === 'refused' ? reasons[0].mistake : state === 'completed' && state
      })
      expect(end).toBe(isRefused ? code : 'completed')
      await callback?.()
      expect(await mill.jobs.count({ kind: ship })).toMatchObject({ value: jobs })
    },
  )
})

describe('progress-erased', () => {
  const code = 'progress-erased'
  describe.each(['duplicate', 'rerun'])('a %s', (origin) => {
    test.each([
      ['the same input', 1, true],
      ['keep', 2, false],
      ['another input', 1, false],
      ['an unchanged carry', 0, false],
      ['allow', 1, false],
    ])('with %s is followed by page %i; warns: %s', async (variant, page, warns) => {
      const { mistakes, logger } = recordMistakes()
      await using mill = await testMill({
        database: await poolOfFile(),
        logger,
        allow: allowIf(variant, code),
      })
      const sync = defineJob('sync', {
        input: typed<string>(),
        carry: { page: 0 },
        dedup: { key: 'key', scope: 'live', rerun: true },
        merge: variant === 'keep' ? 'keep' : undefined,
      })
      const repeat = () => mill.enqueue(sync, variant === 'another input' ? 'b' : 'a')
      const pages: number[] = []
      const handlers = defineHandlers().handle(sync, async (_, run) => {
        if (variant !== 'an unchanged carry') run.carry.page += 1
        pages.push(run.carry.page)
        if (pages.length > 1) return undefined
        if (origin === 'rerun') await repeat()
        return run.pause({ for: '1h' })
      })
      await mill.enqueue(sync, 'a')
      await mill.drain(handlers, { for: '1m' })
      if (origin === 'duplicate') await repeat()
      await mill.drain(handlers, { for: '2h' })
      expect(pages[1]).toBe(page)
      expect(mistakes).toMatchObject(warns ? [{ code, kind: 'sync' }] : [])
    })
  })

  test.each([
    ['a schedule', 0, true],
    ['keep', 1, false],
    ['a call', 0, false],
    ['allow', 0, false],
  ])('with %s, a failed job keeps %i failures; warns: %s', async (variant, failures, warns) => {
    const { mistakes, logger } = recordMistakes()
    await using context = await setup({ logger })
    const { mill, sql } = context
    const sync = defineJob('sync', { dedup: 'key', merge: variant === 'keep' ? 'keep' : undefined })
    const { id } = await mill.enqueue(sync)
    await mill.queues.pause('default')
    await sql.query('update ready set run = 1, failures = 1')
    if (variant === 'a call') await mill.enqueue(sync)
    else await mill.schedule('sync', { every: '1h', kind: sync })
    await sql.query("update schedules set next_fire_at = next_fire_at - interval '1 hour'")
    await mill
      .worker()
      .handle(sync, () => {}, { allow: allowIf(variant, code) })
      .start()
    await until(
      async () => (await sql.query("select from journal where outcome = 'merged'")).rows.length > 0,
    )
    expect(await mill.jobs.get(id)).toMatchObject({ failures })
    expect(mistakes).toMatchObject(warns ? [{ code, kind: 'sync', id }] : [])
  })
})

describe('lock-after-timeout', () => {
  const code = 'lock-after-timeout'
  test.each([
    ['a run', 'rejected', true],
    ['a step', 'rejected', true],
    ['run.defer', 'fulfilled', false],
    ['AsyncResource.bind', 'fulfilled', false],
    ['a call that waits already', 'rejected', false],
    ['allow', 'rejected', false],
  ])('with %s, a lock is %s after the timeout; warns: %s', async (variant, status, warns) => {
    const { mistakes, logger } = recordMistakes()
    await using context = await setup({ logger })
    const { mill } = context
    const slow = defineJob('slow', {
      timeout: variant === 'a step' ? '1h' : 20,
      retry: { failures: 1 },
    })
    const isWaiting = variant === 'a call that waits already'
    if (isWaiting) await mill.lock('account', { ttl: '1m' })
    let results: readonly object[] = []
    async function useLock(): Promise<void> {
      results = await Promise.allSettled([mill.withLock('account', { ttl: '1m' }, () => {})])
    }
    const callback = variant === 'AsyncResource.bind' ? AsyncResource.bind(useLock) : useLock
    const worker = mill.worker().handle(
      slow,
      async (_, run) => {
        if (variant === 'a step')
          return run.step('slow', (_key, { signal }) => once(signal, 'abort').then(useLock), {
            timeout: 20,
          })
        if (variant === 'run.defer') run.defer(useLock)
        if (!isWaiting) await once(run.signal, 'abort')
        return variant === 'run.defer' ? undefined : callback()
      },
      { allow: allowIf(variant, code) },
    )
    await mill.enqueue(slow)
    await worker.start()
    await until(() => results.length > 0)
    expect(results).toMatchObject([{ status }])
    expect(mistakes).toMatchObject(warns ? [{ code, kind: 'slow', lock: 'account' }] : [])
  })
})

test('slots-blocked is reported once, and only when no slot is free or working', async () => {
  const { mistakes, logger } = recordMistakes()
  await using t = await manualSetup({ logger })
  const sync = defineJob('sync', { dedup: { key: () => crypto.randomUUID(), scope: 'live' } })
  const provider = new AbortController()
  let calls = 0
  const worker = t.mill.worker({ concurrency: 2 }).handle(sync, async () => {
    calls += 1
    await once(provider.signal, 'abort')
  })
  await worker.start()
  const counts: number[] = []
  for (const timeout of ['1s', '6s'] as const) {
    await t.mill.enqueue(sync, undefined, { timeout })
    await until(() => calls > counts.length)
    t.clock.advance(5_000)
    counts.push(mistakes.length)
  }
  t.clock.advance(9_000)
  provider.abort()
  expect(counts).toEqual([0, 0])
  expect(mistakes).toMatchObject([{ code: 'slots-blocked', kind: 'sync' }])
})
