import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { gate } from '../support/gate.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { endOf, fail, flow, outcomesOf, startFlow, stepsOf, workOn } from './flows.ts'
import type { Flow } from './flows.ts'

const slow = { tags: ['slow'] }
const last = (run: Run<Flow>) => run.receive('last', ['go'], { timeout: 0 })
const lastData = async (run: Run<Flow>) => (await last(run))?.data ?? 'none'

/** Resolves once the worker has rolled back a completion of the job. */
async function untilCompletionIsTried({ sql }: Setup, id: string): Promise<void> {
  const text = `select from leases where job_id = $1 and pg_xact_status(xmax::text::xid8) = 'aborted' and xmax <> '0'`
  await until(async () => (await sql.query(text, [id])).rowCount)
}

test('a signal between the empty receive and the completion is read, and only the last return counts', async () => {
  await using t = await setup()
  const report = defineJob('report', { input: typed<unknown>() })
  const id = await startFlow(t.mill, async (run) => {
    const data = await lastData(run)
    if (run.number === 1) await t.mill.signal(flow, run.id, 'go', 'late')
    await run.enqueue(report, data)
    return data
  })

  expect(await endOf(t, id)).toBe('late')
  const { items } = await t.mill.jobs.list({ kind: report }).page()
  expect(items.map(({ input }) => input)).toEqual(['late'])
  expect(await outcomesOf(t.sql, id)).toEqual(['paused 0', 'completed 0'])
})

test('a completion after an empty receive uses the small statement for completions', async () => {
  await using t = await setup()
  using statements = watchStatements(t.schema)
  const id = await startFlow(t.mill, lastData)

  expect(await endOf(t, id)).toBe('none')
  expect(statements.count('complete_runs')).toBeGreaterThan(0)
  expect(statements.count('settle_run')).toBe(0)
})

const SENDERS = {
  'the client': (t: Setup, id: string) => t.mill.in(t.sql).signal(flow, id, 'go', 'open'),
  'the client, by key': (t: Setup) =>
    t.mill.in(t.sql).signal(flow, { dedupKey: 'k' }, 'go', 'open'),
  SQL: (t: Setup, id: string) =>
    t.sql.query(`select send_signal('flow', 'go', '"open"'::json, job_id => $1)`, [id]),
  'SQL, by key': (t: Setup) =>
    t.sql.query(`select send_signal('flow', 'go', '"open"'::json, dedup_key => 'k')`),
}

test.for([
  ['the client', 'commit', 'open'],
  ['the client', 'rollback', 'none'],
  ['the client, by key', 'commit', 'open'],
  ['SQL', 'commit', 'open'],
  ['SQL, by key', 'commit', 'open'],
] as const)('the completion waits for an open sender: %s, %s', async ([via, end, result]) => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(flow, undefined, { dedup: { key: 'k', scope: 'live' } })
  await t.sql.query('begin')
  await SENDERS[via](t, id)
  await workOn(t.mill, lastData)
  await untilCompletionIsTried(t, id)
  await t.sql.query(end)

  expect(await endOf(t, id)).toBe(result)
  expect(await outcomesOf(t.sql, id)).toHaveLength(end === 'commit' ? 2 : 1)
})

test('a worker that stops while a sender is open leaves the job to the next one', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(flow)
  await t.sql.query('begin')
  await SENDERS['the client'](t, id)
  const worker = await workOn(t.mill, lastData)
  await untilCompletionIsTried(t, id)
  await worker.stop()
  await t.sql.query('commit')
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  await workOn(t.mill, lastData)

  expect(await endOf(t, id)).toBe('open')
})

test('a sender that holds the key of a follow-up does not wait for the worker', async () => {
  await using t = await setup()
  const next = defineJob('next', { dedup: { key: 'k', scope: 'live' } })
  await t.sql.query(`begin; set local lock_timeout = '500ms'`)
  await t.mill.in(t.sql).enqueue(next)
  const id = await startFlow(t.mill, async (run) => {
    const data = await lastData(run)
    await run.enqueue(next)
    return data
  })
  const waiters =
    'select from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid))'
  await until(async () => (await t.sql.query(waiters)).rowCount)
  await SENDERS['the client'](t, id)
  await t.sql.query('commit')

  expect(await endOf(t, id)).toBe('open')
})

test('an empty receive of an earlier run is opened again too', async () => {
  await using t = await setup()
  const id = await startFlow(t.mill, async (run) => {
    const data = await lastData(run)
    if (run.number > 1) return data
    await t.mill.signal(flow, run.id, 'go', 'late')
    return fail()
  })

  expect(await endOf(t, id)).toBe('late')
})

describe('the receive stays empty', () => {
  const CASES: Record<string, (run: Run<Flow>) => Promise<unknown>> = {
    'after a step': async (run) => [await last(run), await run.step('archive', () => 1)],
    'after a wait that it does not await': async (run) => [await last(run), run.waitFor('other')],
    'if it has lost a race': (run) => Promise.race([run.sleep('first', 0), last(run)]),
    'while a step is running': (run) =>
      Promise.race([run.step('endless', () => new Promise(() => undefined)), last(run)]),
    'if it waits for another name': (run) => run.receive('last', ['other'], { timeout: 0 }),
    'if the signal was read before': async (run) => {
      await run.receive('first', ['go'])
      return last(run)
    },
  }

  test.for(Object.entries(CASES))('%s', async ([name, handler]) => {
    await using t = await setup()
    const isBefore = name === 'if the signal was read before'
    const { id } = await t.mill.enqueue(flow)
    if (isBefore) await t.mill.signal(flow, id, 'go')
    await workOn(t.mill, async (run) => {
      await handler(run)
      if (!isBefore) await t.mill.signal(flow, id, 'go')
      return run.number
    })

    expect(await endOf(t, id)).toBe(1)
  })

  test.for(['checkpoint', 'failure', 'pause'])('after a %s has saved the carry', async (end) => {
    await using t = await setup()
    const retry = { backoff: { type: 'fixed', base: 1 } } as const
    const kind = defineJob('carrying', {
      carry: 'open',
      signals: { go: typed<undefined>() },
      retry,
    })
    const { id } = await t.mill.enqueue(kind)
    const received: unknown[] = []
    const worker = t.mill.worker().handle(kind, async (_input, run) => {
      received.push(await run.receive('last', ['go'], { timeout: 0 }))
      if (run.carry === 'closed') return undefined
      run.carry = 'closed'
      await t.mill.signal(kind, id, 'go')
      if (end === 'checkpoint') return run.checkpoint()
      return end === 'pause' ? run.pause({ for: 1 }) : fail()
    })
    await worker.start()

    expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
    expect(received).toEqual(end === 'checkpoint' ? [null] : [null, null])
  })
})

test('a transaction that signals many jobs holds at most 256 locks', slow, async () => {
  await using t = await setup()
  const jobs = await t.mill.enqueueMany(
    flow,
    Array.from({ length: 3_000 }, () => undefined),
  )
  const ids = jobs.map(({ id }) => id)
  await t.sql.query('begin')
  await t.mill.in(t.sql).signal(flow, ids, 'go')
  const { rowCount } = await t.sql.query(
    `select from pg_locks where pid = pg_backend_pid() and locktype = 'advisory' and mode = 'ShareLock'`,
  )
  await t.sql.query('rollback')

  expect(rowCount).toBeGreaterThan(200)
  expect(rowCount).toBeLessThanOrEqual(256)
})

test('an open sender does not delay a completion after a step', slow, async () => {
  await using t = await setup()
  using step = gate()
  const id = await startFlow(t.mill, async (run) => {
    await last(run)
    return run.step('publish', () => step.enter('a'))
  })
  await until(() => step.now === 1)
  await t.sql.query('begin')
  await SENDERS['the client'](t, id)
  step.open()

  expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
  await t.sql.query('rollback')
  expect(await stepsOf(t.sql, id)).toEqual(['last completed', 'publish completed'])
})

test('on the embedded database, output after the empty receive is withdrawn', slow, async () => {
  await using mill = await testMill()
  const kind = defineJob('talk', { output: typed<string>(), signals: { go: typed<string>() } })
  const { id } = await mill.enqueue(kind)
  const handlers = defineHandlers().handle(kind, async (_input, run) => {
    run.emit('hello')
    const next = await run.receive('last', ['go'], { timeout: '1h' })
    run.emit(next?.data ?? 'goodbye')
    if (next === null) await mill.signal(kind, id, 'go', 'late')
  })
  await mill.drain(handlers, { for: '2h' })

  const events = await Array.fromAsync(mill.jobs.follow(kind, id))
  expect(events.map((event) => (event.type === 'data' ? event.data : event.type))).toEqual([
    'hello',
    'goodbye',
    'reset',
    'late',
    'end',
  ])
})
