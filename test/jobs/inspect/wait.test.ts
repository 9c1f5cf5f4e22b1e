import { expect, test } from 'vitest'
import {
  ClosedError,
  defineJob,
  GiveUp,
  InvalidOptionError,
  typed,
  UnknownJobError,
  WaitTimeoutError,
} from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const add = defineJob('add', {
  input: typed<readonly number[]>(),
  result: typed<number>(),
  retry: { failures: 1 },
})
const UNKNOWN = '01ARZ3NDEKTSV4RRFFQ69G5FAV'

test('a wait for a job that has ended resolves at once, with its result', async () => {
  await using bench = await setup()
  const { mill } = bench
  const worker = mill.worker().handle(add, (numbers) => numbers.reduce((sum, each) => sum + each))
  await worker.start()
  const { id } = await mill.enqueue(add, [1, 2])
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed', result: 3 })
  using statements = watchStatements(bench.schema)
  expect(await mill.jobs.wait(add, id)).toMatchObject({ state: 'completed', result: 3 })
  expect(statements.count('ended_jobs')).toBe(0)
})

test('a notification ends the wait: no clock has to move', async () => {
  await using bench = await manualSetup()
  const { mill, schema } = bench
  const runs = gate()
  const worker = mill.worker().handle(add, async () => {
    await runs.enter('run')
    return 0
  })
  await worker.start()
  const ids = await mill.enqueueMany(add, [[1], [2]])
  await until(() => runs.now === 2)
  using statements = watchStatements(schema)
  const waits = ids.map(({ id }) => mill.jobs.wait(id))
  await until(() => statements.count('ended_jobs') > 0)
  await statements.quiet(500)
  runs.open()
  expect(await Promise.all(waits)).toMatchObject([{ state: 'completed' }, { state: 'completed' }])
})

test('a failure that is retried does not end the wait', { tags: ['slow'] }, async () => {
  await using bench = await setup()
  const { mill } = bench
  const twice = defineJob('twice', { retry: { failures: 2, backoff: { type: 'fixed', base: 50 } } })
  const worker = mill.worker().handle(twice, () => {
    throw new Error('no')
  })
  const { id } = await mill.enqueue(twice)
  const waited = mill.jobs.wait(id)
  await worker.start()
  expect(await waited).toMatchObject({ state: 'dead', reason: 'failed', failures: 2 })
})

test.each([{ wake: 'listen' }, { wake: 'poll' }] as const)(
  'the end of a job that no worker announces is found by polling, with $wake',
  { tags: ['slow'] },
  async (options) => {
    await using bench = await setup(options)
    await using other = await setup({ schema: bench.schema })
    const { mill } = bench
    const { id } = await mill.enqueue(add, [1])
    const waited = mill.jobs.wait(id)
    await other.mill.jobs.cancel(id, { by: 'ada' })
    expect(await waited).toMatchObject({ state: 'cancelled', by: 'ada' })
  },
)

test(
  'all waits of one client are checked in one statement, less and less often',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup({ wake: 'poll' })
    const { mill, schema, clock } = bench
    const jobs = await mill.enqueueMany(
      add,
      Array.from({ length: 100 }, () => [1]),
    )
    const others = clock.timers
    using statements = watchStatements(schema)
    const waits = jobs.map(({ id }) => mill.jobs.wait(id))
    await until(() => statements.count('get_job') === 100)
    await statements.quiet()
    const before = statements.count('ended_jobs')
    expect(before).toBeLessThan(100)
    for (const pause of [1_000, 1_000, 1_000]) {
      await until(() => clock.timers === others + 1)
      clock.advance(pause)
      await statements.quiet(50)
    }
    expect(statements.count('ended_jobs') - before).toBeGreaterThan(0)
    expect(statements.count('ended_jobs') - before).toBeLessThanOrEqual(6)
    await mill.jobs.cancel(jobs.map(({ id }) => id))
    clock.advance(1_000)
    expect(await Promise.all(waits)).toHaveLength(100)
  },
)

test('among many waits, a new one checks only its own job, and the others keep their interval', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  const { mill, clock } = t
  const jobs = await mill.enqueueMany(
    add,
    Array.from({ length: 30 }, () => [1]),
  )
  const ids = jobs.map(({ id }) => id)
  const { id: newId } = await mill.enqueue(add, [2])
  using statements = watchStatements(t.schema)
  const waits = Promise.all(ids.map((id) => mill.jobs.wait(id)))
  await until(() => statements.count('get_job') === ids.length)
  await statements.quiet(20)

  // A check of these would now be followed by a read of their records.
  await mill.jobs.cancel(ids)
  const [reads, checks] = [statements.count('get_job'), statements.count('ended_jobs')]
  const stop = new AbortController()
  const newWait = mill.jobs.wait(newId, { signal: stop.signal }).catch(() => undefined)
  await until(() => statements.count('ended_jobs') > checks)
  await statements.quiet(20)
  expect(statements.count('get_job') - reads).toBe(1)

  clock.advance(1_000)
  expect(await waits).toHaveLength(ids.length)
  stop.abort()
  await newWait
})

test('the polls of other waits do not lengthen the interval of a new one', async () => {
  await using t = await manualSetup({ wake: 'poll' })
  const { mill, clock } = t
  const { id } = await mill.enqueue(add, [1])
  const { id: otherId } = await mill.enqueue(add, [2])
  using statements = watchStatements(t.schema)
  const ended = mill.jobs.wait(id)
  await until(() => statements.count('ended_jobs') > 0)
  async function pollAfter(cause: () => unknown): Promise<void> {
    const checks = statements.count('ended_jobs')
    cause()
    await until(() => statements.count('ended_jobs') > checks, { every: 1 })
  }

  // Six doublings would reach the longest interval, of one second.
  const stop = new AbortController()
  for (let round = 0; round < 8; round += 1)
    await pollAfter(() => mill.jobs.wait(otherId, { signal: stop.signal }).catch(() => undefined))
  stop.abort()
  await statements.quiet(20)
  await pollAfter(() => clock.advance(100))
  await statements.quiet(20)

  await mill.jobs.cancel(id)
  clock.advance(500)
  expect(await ended).toMatchObject({ state: 'cancelled' })
})

test('a wait rejects after its timeout, and the job continues', { tags: ['slow'] }, async () => {
  await using bench = await manualSetup()
  const { mill, clock, schema } = bench
  const { id } = await mill.enqueue(add, [1])
  using statements = watchStatements(schema)
  const waited = mill.jobs.wait(id, { timeout: '30s' }).catch((error: unknown) => error)
  await until(() => statements.count('ended_jobs') > 0)
  clock.advance(30_000)
  const error = await waited
  expect(error).toBeInstanceOf(WaitTimeoutError)
  expect(error).toMatchObject({ code: 'WAIT_TIMEOUT', id, timeoutMs: 30_000 })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
})

test('an aborted signal ends a wait with its reason', { tags: ['slow'] }, async () => {
  await using bench = await setup()
  const { mill } = bench
  const { id } = await mill.enqueue(add, [1])
  const stop = new AbortController()
  const waited = mill.jobs.wait(id, { signal: stop.signal }).catch((error: unknown) => error)
  stop.abort(new Error('enough'))
  expect(await waited).toMatchObject({ message: 'enough' })
  await expect(mill.jobs.wait(id, { signal: AbortSignal.abort() })).rejects.toThrow('aborted')
})

test(
  'a wait for a job without a record, or of another kind, rejects as unknown',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql } = bench
    const other = defineJob('other')
    const { id } = await mill.enqueue(add, [1])
    await expect(mill.jobs.wait(UNKNOWN)).rejects.toThrow(UnknownJobError)
    await expect(mill.jobs.wait(other, id)).rejects.toThrow(UnknownJobError)
    const waited = mill.jobs.wait(id).catch((error: unknown) => error)
    await sql.query('with gone as (delete from ready) delete from jobs')
    expect(await waited).toBeInstanceOf(UnknownJobError)
  },
)

test('closing a client rejects its waits, and leaves no timer', { tags: ['slow'] }, async () => {
  const bench = await manualSetup()
  const { mill, clock } = bench
  const { id } = await mill.enqueue(add, [1])
  using statements = watchStatements(bench.schema)
  const waited = mill.jobs.wait(id).catch((error: unknown) => error)
  await until(() => statements.count('ended_jobs') > 0)
  await bench.close()
  expect(await waited).toBeInstanceOf(ClosedError)
  expect(clock.timers).toBe(0)
})

test(
  'a wait rejects an invalid kind, an invalid id and an invalid option',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill } = bench
    await expect(mill.jobs.wait('x')).rejects.toThrow(InvalidOptionError)
    await expect(mill.jobs.wait(UNKNOWN, { timeout: 0 })).rejects.toThrow('more than 0')
    const misspelt = Object.assign({ timeout: '1s' } as const, { timeoutMs: 5 })
    await expect(mill.jobs.wait(UNKNOWN, misspelt)).rejects.toThrow('Did you mean timeout?')
  },
)

test('a job that gave up ends the wait as dead', { tags: ['slow'] }, async () => {
  await using bench = await setup()
  const { mill } = bench
  const worker = mill.worker().handle(add, () => {
    throw new GiveUp('no use')
  })
  await worker.start()
  const { id } = await mill.enqueue(add, [1])
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'dead', reason: 'gave-up' })
})
