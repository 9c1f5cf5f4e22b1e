import type { Client } from 'pg'
import { expect, test } from 'vitest'
import { joinQueue, storedText } from '../../src/core/stored-queue.ts'
import { defineJob, typed } from '../../src/index.ts'
import { createLimitWaits } from '../../src/worker/claim/limits/limit-waits.ts'
import { createLimitedQueues } from '../../src/worker/claim/limits/limited-queues.ts'
import { claimerOn } from '../support/claimer.ts'
import { executorOn } from '../support/executor.ts'
import { untilBlocked } from '../support/blocked.ts'
import { assertEachJobInOneTable } from '../support/mill.ts'
import { proxyTo } from '../support/proxy.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import {
  countOf,
  setupReplicas,
  heldRuns,
  manualReplicas,
  range,
  repeated,
  SLOW,
} from './replicas.ts'
import type { Replicas } from './replicas.ts'

const input = typed<string>()
const call = defineJob('call', { input, queue: 'api' })
const mail = defineJob('mail', { input, queue: 'mail' })
const nothing = (): undefined => undefined
const CAPACITY = 'queue_capacity(text, text[], timestamptz, boolean)'
const LARGE = 'x'.repeat(90_000)

/** Opens a transaction that holds the lock of the queue, as a claim does until its commit. */
async function lockQueue(session: Client, queue = 'api'): Promise<void> {
  await session.query('begin')
  await session.query(`select from queue_capacity($1, array[$1], now(), true)`, [queue])
}

/** From now on each claim stops before its commit, until the returned function is called. */
async function stopClaims(t: Replicas): Promise<() => Promise<unknown>> {
  await t.sql.query(`
    create function stop_here() returns trigger language plpgsql as
      'begin perform pg_advisory_xact_lock_shared(42); return null; end';
    create trigger stop_here after insert on leases for each statement execute function stop_here()`)
  const session = await t.session()
  await session.query('begin')
  await session.query('select pg_advisory_xact_lock(42)')
  return () => session.query('rollback')
}

async function tokens(sql: Client, queue: unknown = 'api'): Promise<number | undefined> {
  const { rows } = await sql.query(
    'select floor(tokens) as tokens from limit_usage where queue = $1',
    [queue],
  )
  return rows[0]?.tokens
}

for (const { what, change, leases } of [
  {
    what: 'a claim that waits for the lock counts the claim before it',
    change: 'nothing',
    leases: 2,
  },
  { what: 'without the lock the limit is exceeded', change: 'no lock', leases: 4 },
  { what: 'with the snapshot of the statement the limit is exceeded', change: 'stable', leases: 4 },
]) {
  test(`when two clients claim, ${what}`, slowUnless(change === 'nothing'), async () => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('api', { concurrency: 2 })
    // Each claims its own kind, so that they do not meet at rows.
    const kinds = [call, defineJob('report', { input, queue: 'api' })]
    const mills = [await t.join(), await t.join()]
    const claim = async (index: number) =>
      mills[index]?.claim({ kinds: kinds.slice(index, index + 1), limit: 2 })
    // The first claim of a client sends one more statement.
    for (const [index, kind] of kinds.entries()) {
      await t.mill.enqueue(kind, 'first')
      await (await claim(index))?.[0]?.complete()
      await t.mill.enqueueMany(kind, ['a', 'b'])
    }
    const { rows } = await t.sql.query(
      `select pg_get_functiondef('${CAPACITY}'::regprocedure) as text`,
    )
    if (change === 'no lock') {
      await t.sql.query(rows[0].text.replace('if takes_lock then', 'if false then'))
      // Otherwise the claims would meet at the row of the usage.
      await t.sql.query(
        'alter table limit_usage drop constraint limit_usage_pkey; delete from limit_usage',
      )
    }
    if (change === 'stable') await t.sql.query(`alter function ${CAPACITY} stable`)
    await t.sql.query(`alter function ${CAPACITY} set lock_timeout = '1min'`)
    const resume = await stopClaims(t)
    const first = claim(0)
    await untilBlocked(t.sql, 1)
    const second = claim(1)
    await untilBlocked(t.sql, 2)
    await resume()
    await Promise.all([first, second])
    expect(await countOf(t.sql, 'leases')).toBe(leases)
  })
}

test(
  'while a transaction holds the lock of a queue, its claims take nothing, and other queues go on',
  SLOW,
  async () => {
    await using t = await manualReplicas({ wake: 'poll' })
    await t.mill.queues.limit('api', { concurrency: 5 })
    await t.mill.enqueue(call, 'first')
    await t.mill.worker().handle(call, nothing).handle(mail, nothing).start()
    await t.completed(1)
    await t.idle()
    const session = await t.session()
    await lockQueue(session)
    await t.mill.enqueueMany(call, ['a', 'b'])
    await t.mill.enqueueMany(mail, repeated('x', 30))
    await t.passUntil(async () => (await countOf(t.sql, 'finished')) === 31, 500)
    await t.pass(2_000, 1_000)
    expect(await countOf(t.sql, `ready where kind = 'call' and run = 0`)).toBe(2)
    expect(await t.mill.claim({ kinds: [call] })).toEqual([])
    await session.query('rollback')
    await t.pass(1_000)
    await t.completed(33)
  },
)

test('a claim that does not get the lock moves no scan position', SLOW, async () => {
  await using t = await manualReplicas()
  await using executor = await executorOn(t, t.clock)
  const waits = createLimitWaits({ clock: t.clock, random: () => 0 })
  const limits = createLimitedQueues({
    kinds: [],
    served: { has: () => true },
    settings: {
      limited: new Map([['default', '1']]),
      turns: new Map(),
      meteringOf: () => null,
      readChange: async () => undefined,
    },
    waits,
    lane: executor.lane('claim'),
  })
  await limits.count('default')
  // It never searches, which would find a job that a claim has skipped.
  const claimer = claimerOn(executor, 'call', { limits })
  await t.mill.enqueue(call, 'x', { queue: 'default' })
  t.clock.advance(5_000)
  await lockQueue(t.sql, 'default')
  expect((await claimer.claim()).jobs).toHaveLength(0)
  await t.sql.query('rollback')
  waits.clear()
  expect((await claimer.claim()).jobs).toHaveLength(1)
})

test.each(['commit', 'rollback'])(
  'no claim waits for the open transaction of a producer, which ends with a %s',
  SLOW,
  async (end) => {
    await using t = await manualReplicas()
    const started: string[] = []
    await t.mill.queues.limit('api', { perGroup: { concurrency: 1 } })
    await t.mill
      .worker()
      .handle(call, (name) => void started.push(name))
      .start()
    const session = await t.session()
    await session.query('begin')
    await t.mill.in(session).enqueue(call, 'late', { group: 'a' })
    await t.pass(5_000)
    await t.mill.enqueueMany(call, ['1', '2'], { group: 'a' })
    await t.completed(2)
    await t.pass(5_000)
    await session.query(end)
    await t.mill.enqueue(call, '3', { group: 'a' })
    await t.passUntil(() => started.length === (end === 'commit' ? 4 : 3), 10)
    expect(started.includes('late')).toBe(end === 'commit')
  },
)

test.each([
  { statement: 'claim_limited_jobs', payload: 'small' },
  { statement: 'read_claimed_jobs', payload: LARGE },
])(
  'if the response of $statement is lost, its slot comes back and its token does not',
  SLOW,
  async ({ statement, payload }) => {
    await using t = await setupReplicas()
    await using proxy = await proxyTo(t.url)
    await t.mill.queues.limit('api', { concurrency: 1, rate: { limit: 10, per: '1d', burst: 10 } })
    const mill = await t.join({ url: proxy.url })
    const runs: number[] = []
    await mill
      .worker()
      .handle(call, (_input, { number }) => void runs.push(number))
      .start()
    // The first claim of a worker only prepares the statement.
    await t.mill.enqueue(call, 'first')
    await t.completed(1)
    await mill.queues.pause('api')
    const { id } = await t.mill.enqueue(call, payload)
    const lost = proxy.dropResponse(statement)
    await t.mill.queues.resume('api')
    await lost
    await t.completed(2)
    await mill.close()
    expect(runs).toHaveLength(2)
    expect(await t.mill.jobs.get(id)).toMatchObject({ failures: 0 })
    expect(await tokens(t.sql)).toBe(7)
  },
)

test(
  'a run that is recorded while a claim reports a full queue lets the next job start without a poll',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    using runs = heldRuns()
    await t.mill.queues.limit('api', { concurrency: 1 })
    await t.mill.enqueueMany(call, ['a', 'b'])
    await t.mill.worker().handle(call, runs.hold).start()
    await until(() => runs.running.length === 1)
    await t.idle()
    const resume = await stopClaims(t)
    t.clock.advance(1_000)
    await untilBlocked(t.sql)
    runs.end()
    await t.completed(1)
    await resume()
    await until(() => runs.started.length === 2)
  },
)

test(
  'the count of a queue equals that of the table while short and long leases are renewed, expire and are recovered',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    await t.mill.queues.limit('api', { concurrency: 6 })
    await t.mill.enqueueMany(call, repeated('x', 100), { retry: { failures: 100 } })
    // It only recovers.
    await (
      await t.join()
    )
      .worker()
      .handle(defineJob('short', { lease: '1s' }), nothing)
      .start()
    const handles = []
    for (const step of range(30)) {
      const renewed = handles.at(step % 2 === 0 ? -1 : -3)?.heartbeat()
      const ended = step % 3 === 0 ? handles.shift()?.complete() : undefined
      t.clock.advance(700)
      handles.push(...(await t.mill.claim({ kinds: [call], lease: step % 5 === 0 ? '1h' : '1s' })))
      await Promise.all([renewed, ended, t.idle()])
      await t.sql.query('begin isolation level repeatable read')
      const { rows } = await t.sql.query(
        `select running, (select count(*)::int from leases) as leases from queue_capacity('api', array['api'], now(), false)`,
      )
      await t.sql.query('commit')
      expect(rows[0].running).toBe(rows[0].leases)
      expect(rows[0].leases).toBeLessThanOrEqual(6)
    }
    expect(await countOf(t.sql, `journal where recovered_by is not null`)).toBeGreaterThan(0)
  },
)

test(
  'jobs that are expired, or that a cancel, a reschedule or a merge has locked, take no tokens',
  SLOW,
  async () => {
    await using t = await manualReplicas()
    const rate = { limit: 20, per: '1d', burst: 20 } as const
    await t.mill.queues.limit('api', { rate, perGroup: { rate } })
    await t.mill.enqueue(call, 'expired', { group: 'a', expires: 10 })
    await t.mill.enqueueMany(call, ['locked', 'locked', 'free', 'free'], { group: 'a' })
    t.clock.advance(20)
    const session = await t.session()
    await session.query('begin')
    await session.query(
      `select from ready where job_id in (select id from jobs where payload::text = '"locked"') for update`,
    )
    expect(await t.mill.claim({ kinds: [call], limit: 10 })).toMatchObject(
      repeated({ input: 'free' }, 2),
    )
    expect([await tokens(t.sql), await tokens(t.sql, joinQueue('api', 'a'))]).toEqual([18, 18])
  },
)

test(
  'cancels, reschedules and merges into another group meet claims: each token is one lease',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const other = await t.join()
    const rate = { limit: 100, per: '1d', burst: 100 } as const
    const save = defineJob('save', {
      input,
      queue: 'api',
      dedup: { key: (key) => key, debounce: 1, acrossGroups: true },
      limits: { rate, perGroup: { rate } },
    })
    for (const round of range(15)) {
      const keys = range(4).map((n) => `${round} ${n}`)
      const [cancelled, moved] = await t.mill.enqueueMany(save, keys, { group: 'a' })
      const change = [
        () => other.jobs.cancel(cancelled?.id ?? ''),
        () => other.jobs.reschedule(moved?.id ?? '', { delay: '1h' }),
        () => other.enqueue(save, `${round} 2`, { group: 'b' }),
      ]
      await Promise.all([
        t.mill.claim({ kinds: [save], limit: 10 }),
        ...change.map((each) => each()),
      ])
    }
    // A job that is held behind the run of its key has had a lease too.
    const claimed = `(select queue from leases union all select queue from ready where reason = 'rerun') c`
    expect(await tokens(t.sql)).toBe(100 - (await countOf(t.sql, claimed)))
    for (const queue of ['a', 'b'].map((group) => joinQueue('api', group)))
      expect((await tokens(t.sql, queue)) ?? 100).toBe(
        100 - (await countOf(t.sql, `${claimed} where queue = '${storedText(queue)}'`)),
      )
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test(
  'large payloads and carries arrive whole under a limit, in a worker and in handles',
  SLOW,
  async () => {
    await using t = await setupReplicas()
    const big = defineJob('big', {
      input,
      queue: 'api',
      carry: { text: '' },
      limits: { concurrency: 4 },
    })
    const payloads = ['small', LARGE, 'y'.repeat(250_000), range(9_000).join(' ')]
    await t.mill.enqueueMany(big, payloads, { group: 'a' })
    const handles = await t.mill.claim({ kinds: [big], limit: 10, lease: '1h' })
    expect(handles.map((handle) => handle.input.length)).toEqual(
      payloads.map(({ length }) => length),
    )
    for (const handle of handles) {
      handle.carry.text = handle.input
      await handle.pause({ for: 1 })
    }
    const whole: boolean[] = []
    await t.mill
      .worker()
      .handle(
        big,
        (text, { carry }) => void whole.push(payloads.includes(text) && carry.text === text),
      )
      .start()
    await t.completed(4)
    expect(whole).toEqual(repeated(true, 4))
    expect(t.statements.count('read_claimed_jobs')).toBeGreaterThan(0)
  },
)
