import { fork } from 'node:child_process'
import { expect, test } from 'vitest'
import { LeaseLostError } from '../../../src/index.ts'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createDisabledNotifier } from '../../../src/database/notifier/disabled-notifier.ts'
import { createStreamWakeups } from '../../../src/streams/consume/stream-wakeups.ts'
import { takeWhenFree } from '../../../src/streams/consume/consumer-lease.ts'
import { executorOn } from '../../support/executor.ts'
import { beforeEach } from '../../support/lane.ts'
import { databaseOfFile } from '../../support/file-database.ts'
import { manualSetup, NOON, setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { proxyTo } from '../../support/proxy.ts'
import { numbered, orders, savedOffset, takeUntil } from '../../support/streams.ts'
import { until } from '../../support/until.ts'
import { watchStatements } from '../../support/statements.ts'

test('a second subscriber with the same name waits as a standby, and takes over at once when the first closes', async () => {
  await using bench = await setup()
  await using other = await setup({ schema: bench.schema })
  const { mill } = bench
  await mill.publishMany(orders, numbered(1, 4))
  const first = mill.subscribe(orders, { as: 'a', lease: '1h' })
  const mine = first[Symbol.asyncIterator]()
  expect(await mine.next()).toMatchObject({ value: { offset: 1 } })
  expect(await mine.next()).toMatchObject({ value: { offset: 2 } })
  const taking = takeUntil(other.mill.subscribe(orders, { as: 'a', lease: '1h' }), 4)
  const isStandingBy = async (): Promise<boolean> =>
    (
      await bench.sql.query(
        `select from pg_stat_activity
         where datname = current_database() and application_name like 'millrace consumers%'`,
      )
    ).rows.length >= 2
  await until(isStandingBy)
  expect((await mill.streams.consumers(orders))[0]?.holder).toMatch(/:\d+:/)
  await first.close()
  expect((await taking).map(({ offset }) => offset)).toEqual([2, 3, 4])
})

test('a standby takes over when the lease of a lost subscriber has expired, with a greater token', async () => {
  await using proxy = await proxyTo(await databaseOfFile())
  await using bench = await setup()
  await using lost = await setup({ schema: bench.schema, database: proxy.url })
  const { mill } = bench
  await mill.publishMany(orders, numbered(1, 4))
  const mine = lost.mill.subscribe(orders, { as: 'a', lease: '1s' })[Symbol.asyncIterator]()
  await mine.next()
  await mine.next()
  await until(async () => (await savedOffset(mill, 'a')) === 1)
  proxy.freeze()
  const taken = await takeUntil(mill.subscribe(orders, { as: 'a', lease: '1s' }), 4)
  expect(taken.map(({ offset }) => offset)).toEqual([2, 3, 4])
  const { rows } = await bench.sql.query('select token::int from consumers')
  expect(rows).toEqual([{ token: 2 }])
  proxy.thaw()
  proxy.reset()
})

test(
  'a subscriber whose connections die silently renews its lease on a new one in time',
  { tags: ['slow'] },
  async () => {
    await using proxy = await proxyTo(await databaseOfFile())
    await using bench = await manualSetup({ database: proxy.url })
    const { mill, sql, clock } = bench
    await mill.publishMany(orders, numbered(1, 9))
    const mine = mill.subscribe(orders, { as: 'a', lease: '30s' })[Symbol.asyncIterator]()
    await mine.next()
    const { rows } = await sql.query('select lease_ends_at from consumers')
    using logged = notices(bench.schema)
    using statements = watchStatements(bench.schema)
    proxy.killSilently()
    clock.advance(10_000)
    await until(() => logged.facts.some((facts) => 'error' in facts))
    await statements.quiet()
    const later = 'select from consumers where lease_ends_at > $1'
    // Slowly, because the next attempt comes one second of this clock after the last one failed.
    await until(
      async () => {
        if (clock.now() < NOON + 29_000) clock.advance(1_000)
        return (await sql.query(later, [rows[0].lease_ends_at])).rows.length > 0
      },
      { every: 300 },
    )
    // Else closing waits for statements on these connections. Those that fail are retried as the clock moves.
    proxy.reset()
    const closing = { isOver: false }
    void mill.close().then(() => (closing.isOver = true))
    await until(() => {
      clock.advance(100)
      return closing.isOver
    })
  },
)

test('a subscriber that lost its name gets a LeaseLostError and saves nothing', async () => {
  await using bench = await manualSetup()
  const { mill, sql } = bench
  await mill.publishMany(orders, numbered(1, 9))
  const mine = mill.subscribe(orders, { as: 'a' })[Symbol.asyncIterator]()
  for (let count = 0; count < 5; count += 1) await mine.next()
  await sql.query(`update consumers set token = token + 1, holder = 'another'`)
  const error = await until(async () => {
    bench.clock.advance(100)
    return mine.next().then(
      () => undefined,
      (thrown: unknown) => thrown,
    )
  })
  expect(error).toBeInstanceOf(LeaseLostError)
  expect(error).toMatchObject({ id: 'a', run: 1 })
  expect((await sql.query('select saved_offset, holder from consumers')).rows).toEqual([
    { saved_offset: null, holder: 'another' },
  ])
  expect(await mine.next()).toEqual({ done: true, value: undefined })
})

test('after its lease has expired a subscriber checks it before it delivers events that it had read', async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock } = bench
  await mill.publishMany(orders, numbered(1, 9))
  const mine = mill.subscribe(orders, { as: 'a', lease: '1s' })[Symbol.asyncIterator]()
  await mine.next()
  // As in a process that was suspended: its timers have not run yet when the loop continues.
  await sql.query(`update consumers set token = token + 1, holder = 'another'`)
  clock.advance(5_000)
  await expect(mine.next()).rejects.toThrow(LeaseLostError)
})

test('a subscriber that knows that it lost its name delivers no more events that it had read', async () => {
  await using bench = await manualSetup()
  const { mill, sql, clock } = bench
  await mill.publishMany(orders, numbered(1, 500))
  const mine = mill.subscribe(orders, { as: 'a', lease: '1h' })[Symbol.asyncIterator]()
  await mine.next()
  await sql.query(`update consumers set token = token + 1, holder = 'another'`)
  const last = await until(async () => {
    clock.advance(100)
    const step = await mine.next().catch(() => 'lost' as const)
    return step === 'lost' ? 'lost' : step.value?.offset === 500 && 'read to the end'
  })
  expect(last).toBe('lost')
})

test('a process that was suspended while taking a name becomes a standby if another has taken it', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const clock = createManualClock(NOON)
  await using executor = await executorOn(bench, clock)
  await mill.publish(orders, { n: 1 })
  await mill.streams.read(orders)
  await mill.streams.save(orders, 'a', 0)
  const stop = new AbortController()
  let reads = 0
  const lane = beforeEach(executor.lane('consumers'), async (statement) => {
    if (statement !== 'look_at_consumer') return
    reads += 1
    if (reads > 1) stop.abort()
    await sql.query(`update consumers set token = token + 1, holder = 'another'`)
  })
  const taking = takeWhenFree(
    {
      consumerKey: { stream: orders.name, consumer: 'a' },
      holder: 'me',
      leaseMs: 1_000,
      clock,
      lane: () => lane,
      blockingLane: () => lane,
      streamWakeups: createStreamWakeups(clock, createDisabledNotifier),
      isAnnounced: false,
      onFailure: () => undefined,
    },
    stop.signal,
  )
  await until(() => {
    clock.advance(1_000)
    return stop.signal.aborted
  })
  expect(await taking).toBeNull()
})

test(
  'a process that was suspended finds that another has taken its name',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill } = bench
    await mill.publishMany(orders, numbered(1, 200))
    const program = new URL('../../processes/stream-consumer.mjs', import.meta.url).pathname
    const config = JSON.stringify({
      url: bench.url,
      schema: bench.schema,
      as: 'a',
      lease: 1_000,
      ms: 20,
    })
    const child = fork(program, [config], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    const messages: { what: string; offset?: number; code?: string }[] = []
    child.on('message', (message: { what: string; offset?: number; code?: string }) => {
      messages.push(message)
    })
    try {
      await until(() => messages.length >= 5)
      await until(async () => ((await savedOffset(mill, 'a')) ?? 0) > 0)
      child.kill('SIGSTOP')
      const saved = await savedOffset(mill, 'a')
      const stop = new AbortController()
      const taken: number[] = []
      let count = 0
      for await (const { offset } of mill.subscribe(orders, { as: 'a', signal: stop.signal })) {
        if (taken.length === 0) {
          count = messages.length
          child.kill('SIGCONT')
        }
        taken.push(offset)
        if (messages.some(({ what }) => what === 'lost') && taken.length >= 50) stop.abort()
        else if (offset === 200) break
      }
      expect(taken[0]).toBeGreaterThan(saved ?? 0)
      await until(() => messages.some(({ what }) => what === 'lost'))
      expect(messages.find(({ what }) => what === 'lost')).toMatchObject({ code: 'LEASE_LOST' })
      // It may have been about to report one more event. After that it starts no other.
      const after = messages.slice(count).filter(({ what }) => what === 'event')
      expect(after.length).toBeLessThanOrEqual(1)
    } finally {
      child.kill('SIGKILL')
    }
  },
)
