import { expect, test } from 'vitest'
import type { ManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Mill } from '../../../src/index.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { proxyTo } from '../../support/proxy.ts'
import { numbered, orders, takeUntil } from '../../support/streams.ts'
import { until } from '../../support/until.ts'

/** Reads until the signal aborts, and calls `meanwhile` while an event is processed. */
type Reading = (mill: Mill, signal: AbortSignal, meanwhile?: () => void) => Promise<unknown>

const follow =
  (as: string): Reading =>
  async (mill, signal, meanwhile) => {
    for await (const _event of mill.subscribe(orders, { as, signal })) meanwhile?.()
  }

const project =
  (as: string): Reading =>
  (mill, signal, meanwhile) =>
    mill.consume(orders, { as, signal }, async () => meanwhile?.())

test.each<[string, Reading]>([
  ['a loop', follow('free')],
  ['a loop that stands by', follow('held')],
  ['a consume', project('free')],
  ['a consume that stands by', project('held')],
])(
  '%s that is stopped while the database is unreachable ends without an error',
  async (_what, reading) => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using bench = await setup({ database: proxy.url })
    await using other = await setup({ schema: bench.schema })
    using logged = notices(bench.schema)
    await other.mill.publish(orders, { n: 1 })
    await other.mill.subscribe(orders, { as: 'held' })[Symbol.asyncIterator]().next()
    const stop = new AbortController()
    const ended = reading(bench.mill, stop.signal)
    ended.catch(() => undefined)
    const sessions = `select from pg_stat_activity
      where datname = current_database() and application_name like 'millrace consumers%'`
    await until(async () => (await other.sql.query(sessions)).rows.length === 2)
    proxy.stopAccepting()
    proxy.reset()
    await until(() => logged.facts.some(({ cause }) => cause === 'connection'))
    stop.abort()
    await expect(ended).resolves.not.toThrow()
  },
)

test.each<[string, Reading]>([
  ['a loop', follow('free')],
  ['a consume', project('free')],
])(
  '%s also ends if its lease has expired and the database is still unreachable',
  async (_what, reading) => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using bench = await manualSetup({ database: proxy.url })
    await using other = await setup({ schema: bench.schema })
    using logged = notices(bench.schema)
    await other.mill.publishMany(orders, numbered(1, 8))
    const stop = new AbortController()
    const ended = reading(bench.mill, stop.signal, () => {
      if (stop.signal.aborted) return
      proxy.stopAccepting()
      proxy.reset()
      bench.clock.advance(60_000)
      void until(() =>
        logged.facts.some(({ error }) => String(error).includes('ECONNREFUSED')),
      ).then(() => stop.abort())
    })
    ended.catch(() => undefined)
    await until(() => {
      bench.clock.advance(10)
      return stop.signal.aborted
    })
    await expectEndWithin(bench.clock, 10_000, ended)
  },
)

test('a client closes at once while a batch waits for a connection that it cannot get', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await manualSetup({ database: proxy.url })
  using logged = notices(bench.schema)
  await bench.mill.publish(orders, { n: 1 })
  const ended = bench.mill.consume(orders, { as: 'free' }, async () => {
    proxy.stopAccepting()
    proxy.reset()
  })
  ended.catch(() => undefined)
  await until(() => {
    bench.clock.advance(10)
    return logged.messages.length > 0
  })
  // Well before the time limit of a running batch.
  await expectEndWithin(bench.clock, 10_000, bench.mill.close())
  await expect(ended).resolves.not.toThrow()
})

test('a consumer that begins at the end of a stream begins there even if its connection is lost meanwhile', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup({ database: proxy.url })
  const { mill } = bench
  await mill.publish(orders, { n: 1 })
  const lost = proxy.dropResponse('as first')
  const taking = takeUntil(mill.subscribe(orders, { as: 'a', from: 'end' }), 2)
  await lost
  await until(async () => (await mill.streams.consumers(orders))[0]?.offset === 1)
  await mill.publish(orders, { n: 2 })
  expect((await taking).map(({ offset }) => offset)).toEqual([2])
})

/** Moves the clock by at most `ms`, and waits until `work` resolves. */
async function expectEndWithin(
  clock: ManualClock,
  ms: number,
  work: Promise<unknown>,
): Promise<void> {
  const deadline = clock.now() + ms
  const ticker = setInterval(() => clock.advance(Math.min(10, deadline - clock.now())), 10)
  await work.finally(() => clearInterval(ticker))
}
