import { expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, InvalidInputError, WaitTimeoutError } from 'millrace'
import { createId } from '../../src/core/id.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { startFlow, child, endOf, fail, flow, stepsOf, untilSuspended, workOn } from './flows.ts'
import type { FlowHandler } from './flows.ts'

const HOUR = 3_600_000

test('a signal may arrive before the job has started; the first of a name counts', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(flow)
  for (const data of ['first', 'first', 'second']) await t.mill.signal(flow, id, 'go', data)
  await t.mill.signal(flow, id, 'go:page 2')
  await workOn(t.mill, async (run) => {
    if (run.number === 1) fail()
    return [await run.waitFor('go'), typeof (await run.waitFor('go:page 2')), run.number]
  })
  expect(await endOf(t, id)).toEqual(['first', 'undefined', 2])
  expect((await t.sql.query('select from signals')).rowCount).toBe(4)
})

test('a run gets a signal while one of its steps is running', async () => {
  await using t = await setup()
  using slow = gate()
  const id = await startFlow(t.mill, async (run) => [
    await Promise.race([run.step('slow', () => slow.enter('')), run.waitFor('go')]),
    run.number,
  ])
  await until(async () => (await stepsOf(t.sql, id)).length)
  await t.mill.signal(flow, id, 'go', 'stop')
  expect(await endOf(t, id)).toEqual(['stop', 1])
})

test.each(['listen', 'poll'] as const)(
  'a signal commits after the run has last checked and before it is suspended (%s)',
  { tags: ['slow'] },
  async (wake) => {
    await using t = await manualSetup({ wake })
    const holder = await t.session()
    const worker = await workOn(t.mill, async (run) => {
      // The lock holds the settlement back.
      if (run.number === 1) await holder.query('begin; select from leases for key share')
      return run.waitFor('go')
    })
    const { id } = await t.mill.enqueue(flow)
    await until(async () => {
      t.clock.advance(20)
      return (await stepsOf(t.sql, id)).length > 0 && worker.running.length === 0
    })
    // A pass that has seen the second signal has seen the first one too.
    const { id: later } = await t.mill.enqueue(flow, undefined, { delay: '1d' })
    await t.mill.signal(flow, [id, later], 'go', 7)
    await until(async () => {
      t.clock.advance(50)
      return (await t.sql.query('select from signals where not is_new and job_id = $1', [later]))
        .rowCount
    })
    await holder.query('commit')
    expect(await endOf(t, id)).toBe(7)
  },
)

test('a signal in a transaction: open for a minute, rolled back, committed, committed after the end', async () => {
  await using t = await manualSetup()
  const id = await startFlow(t.mill, (run) => run.waitFor('go'))
  await untilSuspended(t.sql, id)
  const sendIn = async (data: string) => {
    const tx = await t.session()
    await tx.query('begin')
    expect(await t.mill.in(tx).signal(flow, id, 'go', data)).toEqual({ matched: 1, applied: 1 })
    return tx
  }
  const [undone, late, good] = [await sendIn('undone'), await sendIn('late'), await sendIn('good')]
  t.clock.advance(60_000)
  await undone.query('rollback')
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1 })

  await good.query('commit')
  expect(await endOf(t, id)).toBe('good')
  await late.query('commit')
  await until(async () => (await t.sql.query('select from signals where is_new')).rowCount === 0)
  expect(await t.mill.jobs.get(id)).toMatchObject({ result: 'good', run: 2 })
})

test(
  'signal and timeout in the same instant: one is recorded, and counts in every later run',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const seen = new Map<string, Set<unknown>>()
    await workOn(t.mill, async (run) => {
      const got = await run.waitFor('go', { timeout: '10s' }).catch(() => 'timed out')
      seen.set(run.id, new Set([...(seen.get(run.id) ?? []), got]))
      await run.waitFor('other')
      return got
    })
    const ids = (
      await t.mill.enqueueMany(
        flow,
        Array.from({ length: 20 }, () => undefined),
      )
    ).map(({ id }) => id)
    for (const id of ids) await untilSuspended(t.sql, id)
    t.clock.advance(10_000)
    for (const id of ids) await t.mill.signal(flow, id, 'go', 'sent')
    await until(() => (t.clock.advance(10), seen.size === ids.length))
    for (const id of ids) await untilSuspended(t.sql, id, 2)
    await t.mill.signal(flow, ids, 'other')
    for (const id of ids) expect(new Set([await endOf(t, id)])).toEqual(seen.get(id))
  },
)

test('a wait stays timed out when the signal arrives later', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, async (run) => {
    const error = await run.waitFor('go', { timeout: 1 }).catch((thrown) => thrown)
    await run.waitFor('other')
    return error instanceof WaitTimeoutError && error.message
  })
  await until(async () => (await stepsOf(t.sql, id)).length === 2)
  await untilSuspended(t.sql, id)
  await t.mill.signal(flow, id, 'go')
  await t.mill.signal(flow, id, 'other')
  expect(await endOf(t, id)).toContain('the signal "go" did not arrive within 1 ms')
})

test(
  'two signals of one name at once: every run gets the same one',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const seen = new Set<unknown>()
    const id = await startFlow(t.mill, async (run) => {
      seen.add(await run.waitFor('go'))
      await run.waitFor('other')
    })
    // It has the lower id, and is committed last.
    const slow = await t.session()
    await slow.query('begin')
    await t.mill.in(slow).signal(flow, id, 'go', 'slow')
    await t.mill.signal(flow, id, 'go', 'quick')
    await until(() => seen.size)
    await untilSuspended(t.sql, id)
    await slow.query('commit')
    await t.mill.signal(flow, id, 'other')
    await endOf(t, id)
    expect([...seen]).toEqual(['quick'])
  },
)

test(
  'of a signal and a sleep that are both over in the next run, the first winner wins again',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const winners: unknown[] = []
    const id = await startFlow(t.mill, async (run) => {
      const signal = run.waitFor('go')
      winners.push(await Promise.race([signal, run.sleep('a while', '1h').then(() => 'sleep')]))
      await signal
      return winners.length === 3 || fail()
    })
    await untilSuspended(t.sql, id)
    t.clock.leap(HOUR)
    await until(() => (t.clock.advance(50), winners.length))
    await untilSuspended(t.sql, id, 2)
    await t.mill.signal(flow, id, 'go', 'signal')
    await endOf(t, id)
    expect(winners).toEqual(['sleep', 'sleep', 'sleep'])
  },
)

const fourWaits: FlowHandler = async (run) => {
  const order: unknown[] = []
  const waits = [
    run.sleep('long', '3h').then(() => 'long'),
    run.waitFor('other', { timeout: '2h' }).catch(() => 'timed out'),
    run.sleep('short', '1h').then(() => 'short'),
    run.waitFor('go', { timeout: '1h' }),
  ]
  await Promise.all(waits.map(async (each) => order.push(await each)))
  return order
}

test(
  'all workers are down for a day over sleeps, timeouts and signals',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const worker = await workOn(t.mill, fourWaits)
    const { id } = await t.mill.enqueue(flow)
    await untilSuspended(t.sql, id)
    await worker.stop()
    t.clock.leap(24 * HOUR)
    await t.mill.signal(flow, id, 'go', 'sent late')
    await workOn(t.mill, fourWaits)
    expect(await endOf(t, id)).toEqual(['sent late', 'short', 'timed out', 'long'])
  },
)

test('signals of running jobs do not hide the others', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const busy = await t.mill.enqueueMany(
    flow,
    Array.from({ length: 600 }, () => undefined),
  )
  for (const limit of [500, 100]) await t.mill.claim({ kinds: [flow], limit, lease: '1d' })
  await t.mill.signal(
    flow,
    busy.map(({ id }) => id),
    'go',
  )
  const id = await startFlow(t.mill, (run) => run.waitFor('go'))
  await untilSuspended(t.sql, id)
  await t.sql.query('begin')
  await t.mill.in(t.sql).signal(flow, id, 'go', 7)
  await t.sql.query('commit')
  expect(await endOf(t, id)).toBe(7)
})

test('signal counts the jobs that it found and those that have not ended', async () => {
  await using t = await setup()
  const { mill } = t
  const [ended, ofOtherKind] = [await mill.enqueue(flow), await mill.enqueue(child, 1)]
  await mill.enqueue(flow, undefined, { dedup: { key: 'ada', scope: 'pending' } })
  await mill.enqueue(flow, undefined, { dedup: { key: 'grace', scope: 'pending' } })
  await mill.jobs.cancel(ended.id)

  expect(await mill.signal(flow, ended.id, 'go')).toEqual({ matched: 1, applied: 0 })
  expect(await mill.signal(flow, [ofOtherKind.id, createId(NOON)], 'go')).toEqual({
    matched: 0,
    applied: 0,
  })
  expect(await mill.jobs.signal(flow, { dedupKey: 'ada' }, 'go')).toEqual({
    matched: 1,
    applied: 1,
  })
  // @ts-expect-error -- a variable that is not set
  await expect(mill.jobs.signal(flow, { dedupKey: undefined }, 'go')).rejects.toThrow(
    '"dedupKey" got undefined',
  )
  await expect(mill.signal(flow, 'order 7', 'go')).rejects.toThrow(
    'pass the id that enqueue() returned',
  )
  // @ts-expect-error -- the kind has no such signal
  await expect(mill.signal(flow, ended.id, 'og')).rejects.toThrow('only these signals: go, other')
  expect((await t.sql.query('select from signals')).rowCount).toBe(1)
})

test(
  "data that the sender's schema rejects is not written; if only the handler's does, the run fails until a later signal corrects it",
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const strict = defineJob('flow', {
      result: z.number(),
      signals: { go: z.string().min(1).transform(Number) },
    })
    await t.mill
      .worker()
      .handle(strict, (_input, run) => run.waitFor('go').catch(() => -1))
      .start()
    const { id } = await t.mill.enqueue(flow)
    await expect(t.mill.signal(strict, id, 'go', '')).rejects.toThrow(InvalidInputError)

    await t.mill.signal(flow, id, 'go', { of: 'another release' })
    expect(await endOf(t, id)).toContain(
      'dead: InvalidInputError: invalid input for "flow, signal go"',
    )
    await t.mill.queues.pause('default')
    await t.mill.jobs.retry(id)
    await t.mill.signal(strict, id, 'go', '7')
    await t.mill.queues.resume('default')
    expect(await endOf(t, id)).toBe(7)
  },
)
