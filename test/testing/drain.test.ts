// @module-tag slow
import { once } from 'node:events'
import { Client } from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, typed } from '../../src/index.ts'
import { DrainError, testMill } from '../../src/testing/index.ts'
import { databaseOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { afterMinutes, handlers, linesOf, now, ENVIRONMENTS, remind, welcome } from './shop.ts'

describe.each(ENVIRONMENTS)('%s', (_environment, open) => {
  test('a drain runs what is due, reports it, and leaves the clock alone', async () => {
    await using mill = await open()
    const { id } = await mill.enqueue(welcome, 'ada')
    await mill.enqueue(welcome, 'busy')
    expect(await mill.drain(handlers)).toMatchObject([
      { id, kind: 'welcome', run: 1, outcome: 'completed', note: 'sent to ada', error: null },
      { outcome: 'retried', error: { message: 'no mail' }, dueAt: afterMinutes(10) },
    ])
    expect(mill.now).toEqual(now)
    mill.advance(599_999)
    expect(await mill.drain(handlers)).toEqual([])
    mill.advance(afterMinutes(10))
    expect(linesOf(await mill.drain(handlers))).toEqual(['10 busy completed'])
  })

  test('over a duration it follows retries and delays, each at its due time', async () => {
    await using mill = await open()
    await mill.enqueueMany(welcome, ['busy', 'broken'])
    expect(linesOf(await mill.drain(handlers, { for: '2d' }))).toEqual([
      '0 busy retried',
      '0 broken retried',
      '10 busy completed',
      '10 broken retried',
      '20 broken dead',
      '1450 busy completed',
    ])
    expect(mill.now).toEqual(afterMinutes(2_880))
  })

  test('jobs of all queues run by priority and age; paused queues and other kinds wait', async () => {
    await using mill = await open()
    await mill.queues.pause('held')
    await mill.enqueue(defineJob('other'))
    for (const queue of ['z', 'held', 'a*']) await mill.enqueue(remind, queue, { queue })
    await mill.enqueue(remind, 'urgent', { priority: 0 })
    expect((await mill.drain(handlers)).map(({ input }) => input)).toEqual(['urgent', 'z', 'a*'])
    await mill.queues.resume('held')
    expect(linesOf(await mill.drain(handlers))).toEqual(['0 held completed'])
  })

  test('schedules fire at each of their times, the last instant included', async () => {
    await using mill = await open()
    const keyed = defineJob('keyed', { input: typed<string>(), dedup: (name) => name })
    await mill.schedule('hourly', {
      kind: remind,
      input: 'plain',
      cron: '0 * * * *',
      overlap: 'allow',
    })
    await mill.schedule('daily', { kind: keyed, input: 'keyed', cron: '30 13 * * *' })
    const runs = await mill.drain([handlers, defineHandlers().handle(keyed, () => {})], {
      for: '2h',
    })
    expect(linesOf(runs)).toEqual([
      '60 plain completed',
      '90 keyed completed',
      '120 plain completed',
    ])
  })

  test('messages of a key wait for the retry of the one before', async () => {
    await using mill = await open()
    const retry = { backoff: { type: 'fixed', base: '1m', jitter: 0 } } as const
    const hooks = defineOutbox('hooks', { message: typed<string>(), retry })
    for (const text of ['a1', 'a2', 'b1']) await mill.send(hooks, text, { key: text.charAt(0) })
    expect(await mill.sent(hooks)).toEqual(['a1', 'a2', 'b1'])
    const deliver = defineHandlers().deliver(hooks, (text, { number }) => {
      if (text === 'a1' && number === 1) throw new Error('down')
    })
    expect(linesOf(await mill.drain(deliver, { for: '1h' }))).toEqual([
      '0 a1 retried',
      '0 b1 completed',
      '1 a1 completed',
      '1 a2 completed',
    ])
  })

  test('a rerun follows a run that completed in its own transaction', async () => {
    await using mill = await open()
    const dedup = { key: () => 'one', scope: 'live', rerun: true } as const
    const sync = defineJob('sync', { input: typed<number>(), result: typed<number>(), dedup })
    await mill.enqueue(sync, 1)
    const syncing = defineHandlers().handle(sync, async (count, run) => {
      if (count === 1) await mill.enqueue(sync, 2)
      return run.transaction(async () => count * 10)
    })
    expect(await mill.drain(syncing)).toMatchObject([{ result: 10 }, { result: 20 }])
  })

  test('jobs expire, and those of a lost worker come back', async () => {
    await using mill = await open()
    await mill.enqueue(welcome, 'lost')
    await mill.claim({ kinds: [welcome], limit: 1 })
    const { id } = await mill.enqueue(remind, 'late', { expires: '1s' })
    mill.advance('1s')
    expect(await mill.drain(handlers, { for: '1h' })).toMatchObject([{ input: 'lost', run: 2 }])
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'dead', reason: 'expired' })
  })

  test('a wait from before the drain ends with its job', async () => {
    await using mill = await open()
    const { id } = await mill.enqueue(remind, 'ada')
    const ended = mill.jobs.wait(id)
    await mill.leaks()
    await mill.drain(handlers)
    expect(await ended).toMatchObject({ state: 'completed' })
  })

  test('many waits end with a drain, also those for cancelled jobs', async () => {
    await using mill = await open()
    const names = Array.from({ length: 30 }, (_, index) => `user ${index}`)
    const ids = (await mill.enqueueMany(remind, names)).map(({ id }) => id)
    const ended = Promise.all(ids.map((id) => mill.jobs.wait(id)))
    await mill.leaks()
    await mill.jobs.cancel(ids.slice(1))
    await mill.drain(handlers)
    expect((await ended).filter(({ state }) => state === 'cancelled')).toHaveLength(29)
  })

  test('a running handler times out when the clock moves, and is notified of a cancel', async () => {
    await using mill = await open()
    await mill.enqueue(remind, 'slow', { timeout: '1h' })
    await mill.enqueue(remind, 'unwanted')
    const hanging = defineHandlers().handle(remind, async (name, { id, signal }) => {
      const aborted = once(signal, 'abort')
      if (name === 'slow') mill.advance('1h')
      else await mill.jobs.cancel(id)
      await aborted
      signal.throwIfAborted()
    })
    expect(await mill.drain(hanging)).toMatchObject([
      { outcome: 'retried', error: { name: 'RunTimeoutError' } },
      { outcome: 'cancelled' },
    ])
  })

  test('endless work ends at the limit, with its name', async () => {
    await using mill = await open()
    await mill.enqueue(remind, 'again')
    const endless = defineHandlers().handle(remind, (name, run) => run.enqueue(remind, name))
    const draining = mill.drain(endless, { limit: 3 })
    await expect(draining).rejects.toThrow(/limit of 3.*"remind"/)
    await expect(draining).rejects.toHaveProperty('runs.length', 3)
    expect(await mill.drain(handlers, { limit: 1 })).toHaveLength(1)
    await mill.schedule('tick', { kind: defineJob('other'), every: '1s', overlap: 'allow' })
    await expect(mill.drain(handlers, { for: '1w', limit: 3 })).rejects.toThrow('Schedule "tick"')
  })

  test('a second drain is rejected, and a reset ends one that hangs in a transaction', async () => {
    await using mill = await open()
    using held = gate()
    await mill.enqueue(remind, 'ada')
    const hanging = defineHandlers().handle(remind, (name, run) =>
      run.transaction(() => held.enter(name)),
    )
    const ended = mill.drain(hanging).catch((error: unknown) => error)
    await expect.poll(() => held.now).toBe(1)
    await expect(mill.drain(handlers)).rejects.toThrow(DrainError)
    await mill.reset()
    expect(await ended).toMatchObject({ name: 'ClosedError' })
    expect(await mill.leaks()).toEqual([])
  })
})

test('a job that another session has locked is named, and runs once it is free', async () => {
  const database = await databaseOfFile()
  await using mill = await testMill({ database })
  const { id } = await mill.enqueue(remind, 'ada')
  const other = new Client(database)
  await other.connect()
  onTestFinished(() => other.end())
  await other.query(`begin; select from ${mill.schema}.ready for update`)
  await expect(mill.drain(handlers)).rejects.toThrow(`cannot continue with job ${id}`)
  await other.query('rollback')
  expect(await mill.drain(handlers)).toMatchObject([{ id, run: 1 }])
})
