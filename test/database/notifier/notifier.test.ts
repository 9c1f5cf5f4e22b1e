import { afterEach, expect, test } from 'vitest'
import { createManualClock, type ManualClock } from '../../../src/core/time/manual-clock.ts'
import { createNodePostgresEngine } from '../../../src/database/drivers/node-postgres/node-postgres.ts'
import { createPgliteEngine } from '../../../src/database/drivers/pglite/pglite.ts'
import type { WakeHint } from '../../../src/database/notifier/hint.ts'
import {
  PING_INTERVAL_MS,
  NotListeningError,
  type Notifier,
  createNotifier,
} from '../../../src/database/notifier/notifier.ts'
import { logNotices } from '../../../src/telemetry/logger.ts'
import { databaseUrl, freshDatabase } from '../../support/database.ts'
import { createListeningLibrary } from '../../support/listening-library.ts'
import type { Library } from '../../support/listening-library.ts'
import { startPglite } from '../../support/pglite.ts'
import { runSql } from '../../support/sql.ts'
import { until } from '../../support/until.ts'
import { warningsInto } from '../../support/warnings.ts'

const CHANNEL = 'millrace_0123'
const ORIGIN = { schema: 'wakeups', prefix: '' }
const RESYNC: WakeHint = { type: 'resync' }

interface Fixture {
  readonly clock: ManualClock
  readonly library: Library
  readonly notifier: Notifier
  readonly hints: WakeHint[]
}

const started: Notifier[] = []

function setup(random = () => 0.5, configure: (library: Library) => void = () => {}): Fixture {
  const clock = createManualClock(0)
  const library = createListeningLibrary()
  configure(library)
  const hints: WakeHint[] = []
  const notifier = createNotifier(library.engine, CHANNEL, { origin: ORIGIN, clock, random })
  notifier.subscribe((hint) => hints.push(hint))
  started.push(notifier)
  return { clock, library, notifier, hints }
}

afterEach(async () => {
  await Promise.all(started.splice(0).map((notifier) => notifier.close()))
})

test('hints reach every subscriber until it unsubscribes', async () => {
  const fixture = setup()
  await until(() => fixture.notifier.isListening)
  const more: WakeHint[] = []
  const unsubscribe = fixture.notifier.subscribe((hint) => more.push(hint))
  fixture.library.notify('due 5 mail')
  unsubscribe()
  fixture.library.notify('due 6 post office')
  fixture.library.notify('something newer')
  expect(more).toEqual([{ type: 'due', dueAt: 5, queue: 'mail' }])
  const later = { type: 'due', dueAt: 6, queue: 'post office' }
  expect(fixture.hints).toEqual([RESYNC, { type: 'due', dueAt: 5, queue: 'mail' }, later])
})

test('a lost connection is reported at once and reopened after the backoff, with a resync each time', async () => {
  const { clock, library, notifier, hints } = setup()
  await until(() => notifier.isListening)
  library.lose()
  await until(() => !notifier.isListening && clock.timers === 1)
  expect(notifier.problem).toMatchObject({ message: 'lost' })
  expect(library.attempts).toBe(1)
  expect(hints).toHaveLength(2)
  clock.advance(500)
  await until(() => notifier.isListening)
  expect(notifier.problem).toBeUndefined()
  expect(hints).toEqual([RESYNC, RESYNC, RESYNC])
  expect(library.attempts).toBe(2)
})

test('the backoff doubles up to a minute, with jitter, and never ends', async () => {
  const waits: number[] = []
  const { clock, library, notifier } = setup(
    () => 1,
    (rejecting) => rejecting.reject(new Error('LISTEN is not supported')),
  )
  for (let attempt = 1; attempt <= 10; attempt += 1) {
    await until(() => library.attempts === attempt && clock.timers === 1)
    const from = clock.now()
    while (clock.timers === 1) clock.advance(250)
    waits.push(clock.now() - from)
  }
  expect(waits).toEqual([500, 1_000, 2_000, 4_000, 8_000, 16_000, 32_000, 60_000, 60_000, 60_000])
  expect(notifier.isListening).toBe(false)
  expect(notifier.problem).toMatchObject({ message: 'LISTEN is not supported' })
})

test('a connection that delivers no notifications never counts as listening, and is logged once', async () => {
  const fixture = setup(
    () => 1,
    (deaf) => {
      deaf.dropsNotifications = true
    },
  )
  const warnings: string[] = []
  const stop = logNotices(ORIGIN, warningsInto(warnings))
  const waits: number[] = []
  for (let attempt = 1; attempt <= 13; attempt += 1) {
    await until(() => fixture.library.open === 1 && fixture.clock.timers === 1)
    fixture.clock.advance(5_000)
    await until(() => fixture.library.open === 0 && fixture.clock.timers === 1)
    const from = fixture.clock.now()
    while (fixture.library.attempts === attempt) {
      fixture.clock.advance(250)
      await Promise.resolve()
    }
    waits.push(fixture.clock.now() - from)
  }
  stop()
  expect(fixture.notifier.isListening).toBe(false)
  expect(fixture.notifier.problem).toBeInstanceOf(NotListeningError)
  expect(fixture.hints).toEqual([])
  expect(warnings).toEqual([expect.stringMatching(/listenUrl.*found by polling\.$/)])
  // Each attempt leaves a LISTEN on a connection that others use, so attempts become rare.
  expect(waits.at(0)).toBeLessThan(1_000)
  expect(waits.at(-1)).toBeGreaterThanOrEqual(600_000)
})

test('a half-open connection is found by a ping', async () => {
  const { clock, library, notifier } = setup()
  await until(() => notifier.isListening && clock.timers === 1)
  clock.advance(PING_INTERVAL_MS)
  await until(() => clock.timers === 1)
  expect(notifier.isListening).toBe(true)
  library.isHalfOpen = true
  clock.advance(PING_INTERVAL_MS)
  await until(() => !notifier.isListening)
  expect(library.open).toBe(0)
})

test('while the notification queue fills the client does not rely on hints, and checks a small queue every two seconds', async () => {
  const { clock, library, notifier, hints } = setup()
  const warnings: string[] = []
  const stop = logNotices(ORIGIN, warningsInto(warnings))
  library.queue = { usage: 0, pages: 64 }
  await until(() => notifier.isListening && clock.timers === 1)
  clock.advance(PING_INTERVAL_MS)
  await until(() => clock.timers === 1)
  library.queue = { usage: 0.3, pages: 64 }
  clock.advance(2_000)
  await until(() => !notifier.isListening && clock.timers === 1)
  expect(hints).toEqual([RESYNC, RESYNC])
  library.queue = { usage: 0, pages: 64 }
  clock.advance(2_000)
  await until(() => notifier.isListening)
  stop()
  expect(hints).toEqual([RESYNC, RESYNC, RESYNC])
  expect(warnings).toEqual([expect.stringContaining('30 % full; jobs are found by polling')])
})

test('a connection that is lost soon leads to a longer backoff, one that lasted does not', async () => {
  const { clock, library, notifier } = setup(() => 1)
  const backoffAfterLoss = async () => {
    await until(() => notifier.isListening && clock.timers === 1)
    library.lose()
    await until(() => !notifier.isListening && clock.timers === 1)
    const from = clock.now()
    while (clock.timers === 1) clock.advance(250)
    return clock.now() - from
  }
  expect(await backoffAfterLoss()).toBe(500)
  expect(await backoffAfterLoss()).toBe(1_000)
  await until(() => notifier.isListening && clock.timers === 1)
  clock.advance(PING_INTERVAL_MS)
  await until(() => clock.timers === 1)
  expect(await backoffAfterLoss()).toBe(500)
})

test('close ends the connection and the timers at any moment, and may be called twice', async () => {
  const waiting = setup()
  await until(() => waiting.notifier.isListening && waiting.clock.timers === 1)
  const backingOff = setup(undefined, (rejecting) => rejecting.reject(new Error('no')))
  await until(() => backingOff.clock.timers === 1)
  const starting = setup()
  for (const fixture of [waiting, backingOff, starting]) {
    await Promise.all([fixture.notifier.close(), fixture.notifier.close()])
    expect(fixture.clock.timers).toBe(0)
    expect(fixture.library.open).toBe(0)
    expect(fixture.notifier.isListening).toBe(false)
  }
  const count = waiting.hints.length
  waiting.library.notify('due 1 mail')
  expect(waiting.hints).toHaveLength(count)
})

test('on a real server hints of another session arrive, before and after the connection was terminated', async () => {
  await using database = await freshDatabase()
  await using engine = createNodePostgresEngine({ url: database.url })
  const clock = createManualClock(0)
  await using notifier = createNotifier(engine, CHANNEL, { origin: ORIGIN, clock, random: () => 0 })
  const hints: WakeHint[] = []
  notifier.subscribe((hint) => hints.push(hint))
  await until(() => notifier.isListening)
  const notify = (queue: string) => runSql(database.url, `notify ${CHANNEL}, 'due 7 ${queue}'`)
  await notify('first')
  await until(() => hints.length === 2)
  await runSql(
    database.url,
    `select pg_terminate_backend(pid) from pg_stat_activity
     where application_name = 'millrace listen' and datname = current_database()`,
  )
  // It reconnects without a delay. One resync reports the loss, and one the new connection.
  await until(() => hints.length === 4 && notifier.isListening)
  await notify('second')
  await until(() => hints.length === 5)
  expect(hints).toEqual([
    RESYNC,
    { type: 'due', dueAt: 7, queue: 'first' },
    RESYNC,
    RESYNC,
    { type: 'due', dueAt: 7, queue: 'second' },
  ])
  const mine = `select from pg_stat_activity where application_name like 'millrace%' and datname = current_database()`
  expect(await runSql(database.url, mine)).toHaveLength(1)
  await notifier.close()
  await until(async () => (await runSql(database.url, mine)).length === 0)
})

test('an unreachable server is reported as a problem and does not throw', async () => {
  await using engine = createNodePostgresEngine({
    url: databaseUrl('postgres://postgres@127.0.0.1:1', 'x'),
  })
  await using notifier = createNotifier(engine, CHANNEL, {
    origin: ORIGIN,
    clock: createManualClock(0),
    random: () => 0.5,
  })
  await until(() => notifier.problem)
  expect(notifier.isListening).toBe(false)
  expect(notifier.problem).toMatchObject({ code: 'DATABASE', retryable: true })
})

test('on PGlite the single connection also listens', { timeout: 120_000 }, async () => {
  await using instance = await startPglite()
  await using engine = createPgliteEngine({ instance })
  await using notifier = createNotifier(engine, CHANNEL, {
    origin: ORIGIN,
    clock: createManualClock(0),
    random: () => 0,
  })
  const hints: WakeHint[] = []
  notifier.subscribe((hint) => hints.push(hint))
  await until(() => notifier.isListening)
  const session = await engine.connect({ purpose: 'test', timeoutMs: 5_000 })
  await session.execute(`notify ${CHANNEL}, 'due 7 mail'`)
  await until(() => hints.length === 2)
  expect(hints).toEqual([RESYNC, { type: 'due', dueAt: 7, queue: 'mail' }])
})
