import { expect, test } from 'vitest'
import { ClosedError, InvalidOptionError, LockWaitError } from '../../src/index.ts'
import type { Lock, Mill } from '../../src/index.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'

test(
  'a waiting client gets the lock as soon as it is released, by a notification and not by polling',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await using other = await manualSetup({ schema: t.schema })
    const held = await t.mill.tryLock('x', { ttl: '10m' })
    using statements = watchStatements(t.schema)
    const waited = other.mill.lock('x', { ttl: '10m' })
    await until(async () => (await waitersOf(t)) === 1)
    // From here on the clocks stand still.
    await until(() => other.clock.timers > 0)
    await statements.quiet(500)
    const before = statements.count('take_lock')
    // The first attempt, one when the client subscribes, and one when it has begun to listen.
    expect(before).toBeLessThanOrEqual(3)
    await held?.release()
    const got = await waited
    expect(got.token).toBeGreaterThan(held?.token ?? Infinity)
    expect(statements.count('take_lock') - before).toBeGreaterThan(0)
    expect(statements.count('take_lock') - before).toBeLessThanOrEqual(2)
    expect(await waitersOf(t)).toBe(0)
  },
)

test('a waiting client gets the lock when it expires', { tags: ['slow'] }, async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const held = await t.mill.tryLock('x', { ttl: 800, renew: false })
  const got = await other.mill.lock('x', { ttl: '10s' })
  expect(got.token).toBeGreaterThan(held?.token ?? Infinity)
  expect(held?.signal.aborted).toBe(true)
})

test.each(['listen', 'poll'] as const)(
  'ten waiters in five clients all get the lock, one at a time (%s)',
  { tags: ['slow'] },
  async (wake) => {
    await using group = await clients(5, wake)
    const order: number[] = []
    let inside = 0
    let maxInside = 0
    const first = await group.mills[0]?.tryLock('fair', { ttl: '10s' })
    const waits: Promise<void>[] = []
    for (let index = 0; index < 10; index += 1) {
      const mill = group.mills[index % 5]
      if (mill === undefined) throw new Error('there are five')
      waits.push(
        mill.withLock('fair', { ttl: '10s' }, async () => {
          inside += 1
          maxInside = Math.max(maxInside, inside)
          await new Promise((resolve) => setImmediate(resolve))
          order.push(index)
          inside -= 1
        }),
      )
      await until(async () => (await waitersOf(group)) === index + 1)
    }
    await first?.release()
    await Promise.all(waits)
    expect(maxInside).toBe(1)
    const all = Array.from({ length: 10 }, (_, index) => index)
    // Without a listener they poll, and their order is not kept.
    const expected = wake === 'listen' ? order : order.toSorted((one, other) => one - other)
    expect(expected).toEqual(all)
    if (process.env['MEASURE'] === 'yes') process.stdout.write(`${wake}: ${order.join(' ')}\n`)
  },
)

test('a new client does not overtake waiting ones, even if the lock is free', async () => {
  await using t = await manualSetup()
  await using other = await manualSetup({ schema: t.schema })
  const held = await t.mill.tryLock('x', { ttl: '10m' })
  await insertDeadWaiter(t, 'x', '00000000000000000000000001')
  await held?.release()
  expect(await other.mill.tryLock('x', { ttl: '10m' })).toBeNull()
  t.clock.advance(500)
  other.clock.advance(500)
  const got = await other.mill.tryLock('x', { ttl: '10m' })
  expect(got?.token).toBeGreaterThan(held?.token ?? Infinity)
})

test(
  'a dead client in the queue delays the next one by half a second, and not at all after five seconds',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const held = await t.mill.tryLock('x', { ttl: '10m' })
    for (let dead = 1; dead <= 3; dead += 1)
      await insertDeadWaiter(t, 'x', `0000000000000000000000000${dead}`)
    const waited = t.mill.lock('x', { ttl: '10m' })
    await until(async () => (await waitersOf(t)) === 4)
    let isAcquired = false
    void waited.then(() => (isAcquired = true))
    await held?.release()
    using statements = watchStatements(t.schema)
    await statements.quiet(300)
    t.clock.advance(1_499)
    await statements.quiet(300)
    expect(isAcquired).toBe(false)
    t.clock.advance(1)
    await (await waited).release()
    t.clock.advance(5_000)
    expect(await t.mill.tryLock('x', { ttl: '10m' })).not.toBeNull()
    expect(await waitersOf(t)).toBe(0)
  },
)

test('waits of one client for the same lock share their queries', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  await t.mill.tryLock('x', { ttl: '10m' })
  using statements = watchStatements(t.schema)
  const waits = Array.from({ length: 100 }, () =>
    t.mill.lock('x', { ttl: '10m' }).catch((error: unknown) => error),
  )
  await until(async () => (await waitersOf(t)) === 100)
  await statements.quiet(300)
  expect(statements.count('take_lock')).toBeGreaterThan(0)
  expect(statements.count('take_lock')).toBeLessThanOrEqual(4)
  await t.mill.close()
  expect((await Promise.all(waits)).every((each) => each instanceof ClosedError)).toBe(true)
  expect(t.clock.timers).toBe(0)
  expect(await waitersOf(t)).toBe(0)
})

test('the lock passes down a line without writing the rows of its waiters, until they are a second old', async () => {
  await using t = await manualSetup()
  const waits = Array.from({ length: 30 }, () => t.mill.lock('x', { ttl: '10m' }))
  const ended = Promise.allSettled(waits)
  const versions = async (): Promise<unknown[]> =>
    (await t.sql.query('select xmin::text from lock_waiters order by holder')).rows
  const first = await waits[0]
  const before = await versions()
  expect(before).toHaveLength(29)

  await first?.release()
  await (await waits[1])?.release()
  const third = await waits[2]
  expect(await versions()).toEqual(before.slice(2))

  t.clock.advance(1_000)
  await third?.release()
  await waits[3]
  const { rows } = await t.sql.query('select distinct seen_at from lock_waiters')
  expect(rows).toEqual([{ seen_at: new Date(NOON + 1_000) }])
  await t.mill.close()
  await ended
})

test("without notifications, a client's own release passes the lock down its line at once", async () => {
  await using t = await manualSetup({ wake: 'poll' })
  // The clock stands still, so no waiter polls.
  const turns = [1, 2, 3, 4].map((turn) => t.mill.withLock('x', { ttl: '10m' }, () => turn))
  expect(await Promise.all(turns)).toEqual([1, 2, 3, 4])
})

test('when the time of `wait` is up the call fails with the holder in the error, and leaves the queue', async () => {
  await using t = await manualSetup()
  await t.mill.tryLock('x', { ttl: '10m' })
  const waited = t.mill.lock('x', { ttl: '10m', wait: '30s' }).catch((error: unknown) => error)
  await until(async () => (await waitersOf(t)) === 1)
  t.clock.advance(30_000)
  const error = await waited
  expect(error).toBeInstanceOf(LockWaitError)
  expect(error).toMatchObject({ code: 'LOCK_WAIT', lock: 'x', waitMs: 30_000 })
  await until(async () => (await waitersOf(t)) === 0)
})

test('an aborted signal ends a wait with its reason, and a lock that was just taken for it is released', async () => {
  await using t = await setup()
  const held = await t.mill.tryLock('x', { ttl: '10m' })
  const stop = new AbortController()
  const waited = t.mill.lock('x', { ttl: '10m', signal: stop.signal })
  const caught = waited.catch((error: unknown) => error)
  await until(async () => (await waitersOf(t)) === 1)
  stop.abort(new Error('enough'))
  expect(await caught).toMatchObject({ message: 'enough' })
  await held?.release()
  for (let round = 0; round < 20; round += 1) {
    const late = new AbortController()
    const free = t.mill.lock('x', { ttl: '10m', signal: late.signal }).catch(() => null)
    setTimeout(() => late.abort(), round / 4)
    const lock = await free
    await lock?.release()
    await until(async () => (await t.mill.locks.list()).length === 0)
  }
  await expect(t.mill.lock('x', { ttl: '1s', signal: AbortSignal.abort() })).rejects.toThrow(
    'abort',
  )
})

test('mill.close() ends waits, notifies holders and releases their locks', async () => {
  const t = await setup()
  await using other = await setup({ schema: t.schema })
  const held = await t.mill.tryLock('x', { ttl: '10m' })
  const waited = other.mill.lock('x', { ttl: '10m' })
  const behind = t.mill.lock('x', { ttl: '10m' }).catch((error: unknown) => error)
  await until(async () => (await waitersOf(other)) === 2)
  await t.close()
  expect(held?.signal.reason).toMatchObject({ code: 'LOCK_LOST', cause: { code: 'CLOSED' } })
  expect(await behind).toBeInstanceOf(ClosedError)
  expect((await waited).name).toBe('x')
  expect(await held?.release()).toBe(false)
  await expect(t.mill.tryLock('x', { ttl: '1s' })).rejects.toThrow(ClosedError)
  await expect(t.mill.lock('x', { ttl: '1s' })).rejects.toThrow(ClosedError)
})

test('a release in flight is still written when its client closes', async () => {
  const t = await setup()
  await using other = await setup({ schema: t.schema })
  const lock = await t.mill.tryLock('x', { ttl: '10m' })
  const released = lock?.release()
  await t.close()
  expect(await released).toBe(true)
  expect(await other.mill.locks.list()).toEqual([])
})

test('withLock always releases the lock, and returns what its function returned', async () => {
  await using t = await setup()
  expect(await t.mill.withLock('x', { ttl: '10s' }, (lock) => `has ${lock.name}`)).toBe('has x')
  const failing = t.mill.withLock('x', { ttl: '10s' }, () => Promise.reject(new Error('no')))
  await expect(failing).rejects.toThrow('no')
  expect(await t.mill.tryLock('x', { ttl: '10s' })).not.toBeNull()
})

test('withLock rejects if the lock was lost before its function ended', async () => {
  await using t = await manualSetup()
  const late = t.mill.withLock('x', { ttl: '10s', renew: false }, async () => {
    t.clock.advance(10_000)
    return 'done'
  })
  await expect(late).rejects.toThrow('lock "x" with token')
})

test('withLock without a function is rejected and takes no lock', async () => {
  await using t = await setup()
  // As from JavaScript.
  const call = Reflect.apply(t.mill.withLock, t.mill, ['x', { ttl: '1s' }])
  await expect(call).rejects.toThrow('option "fn" got undefined: pass the function')
  expect((await t.sql.query('select 1 from locks')).rows).toEqual([])
})

test.each<readonly [options: object, text: string]>([
  [{ ttl: '1s', wait: 0 }, 'more than 0'],
  [{ ttl: '1s', wait: -5 }, 'cannot be negative'],
  [{ ttl: '1s', wait: 'soon' }, 'a duration is'],
  [{ ttl: 0, wait: '1s' }, 'more than 0'],
  [{ ttl: '1s', timeout: '1s' }, 'no such option'],
])('%j is rejected as the options of a wait', async (options, text) => {
  await using t = await setup()
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- wrong on purpose
  const wrong = options as { ttl: number }
  await expect(t.mill.lock('x', wrong)).rejects.toThrow(InvalidOptionError)
  await expect(t.mill.withLock('x', wrong, () => 0)).rejects.toThrow(text)
})

interface Clients extends AsyncDisposable {
  readonly mills: readonly Mill[]
  readonly sql: Setup['sql']
}

async function clients(count: number, wake: 'listen' | 'poll'): Promise<Clients> {
  const first = await setup({ wake })
  const others = await Promise.all(
    Array.from({ length: count - 1 }, () => setup({ schema: first.schema, wake })),
  )
  return {
    mills: [first, ...others].map(({ mill }) => mill),
    sql: first.sql,
    async [Symbol.asyncDispose]() {
      await Promise.all([first, ...others].map((each) => each.close()))
    },
  }
}

async function waitersOf({ sql }: Pick<Setup, 'sql'>): Promise<number> {
  return (await sql.query<Lock>('select 1 from lock_waiters')).rows.length
}

/** Inserts a waiter's row, as a killed process leaves it behind. */
async function insertDeadWaiter(
  { sql, clock }: Awaited<ReturnType<typeof manualSetup>>,
  ...row: string[]
) {
  await sql.query('insert into lock_waiters (name, holder, seen_at) values ($1, $2, $3)', [
    ...row,
    new Date(clock.now()),
  ])
}
