import { expect, test } from 'vitest'
import { typed } from '../../../src/core/schema.ts'
import { pruneThrottles } from '../../../src/jobs/dedup/key-statements.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { bind } from '../../../src/database/statement.ts'
import type { Parameters } from '../../../src/database/statement.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { instantText } from '../../../src/core/time/instant-text.ts'
import { untilBlocked } from '../../support/blocked.ts'
import { manualSetup, countRows, setup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { until } from '../../support/until.ts'

const digest = defineJob('digest', {
  input: typed<{ to: string; n: number }>(),
  dedup: { key: ({ to }) => to, throttle: '10s' },
})

test('a throttled key has one job per window, and later enqueues in it return that job', async () => {
  await using t = await manualSetup()
  const won = await t.mill.enqueue(digest, { to: 'ada', n: 1 })
  expect(won).toEqual({ id: won.id, outcome: 'inserted', asked: won.id })
  t.clock.advance(9_999)
  const late = await t.mill.enqueue(digest, { to: 'ada', n: 2 })
  expect(late).toMatchObject({ id: won.id, outcome: 'kept' })
  expect(await t.mill.enqueue(digest, { to: 'bob', n: 3 })).toMatchObject({ outcome: 'inserted' })
  t.clock.advance(1)
  expect(await t.mill.enqueue(digest, { to: 'ada', n: 4 })).toMatchObject({ outcome: 'inserted' })
  const { rows } = await t.sql.query<{ n: number }>(
    `select (payload ->> 'n')::int as n from jobs join ready on id = job_id order by 1`,
  )
  expect(rows.map(({ n }) => n)).toEqual([1, 3, 4])
})

test('a throttle window continues after its job has ended', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(digest, { to: 'ada', n: 1 })
  await using worker = t.mill.worker().handle(digest, () => undefined)
  await worker.start()
  await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  expect(await t.mill.enqueue(digest, { to: 'ada', n: 2 })).toMatchObject({ id, outcome: 'kept' })
})

test.each<[how: string, end: (t: ManualSetup, id: string) => Promise<unknown>]>([
  ['was cancelled', ({ mill }, id) => mill.jobs.cancel(id)],
  [
    'has a cancel request, while its run continues',
    async ({ mill }, id) => {
      await mill.claim({ kinds: [digest] })
      await mill.jobs.cancel(id)
    },
  ],
  ['has expired, swept or not', async ({ clock }) => clock.advance(5_000)],
  [
    'is dead',
    async ({ mill }) => {
      const [handle] = await mill.claim({ kinds: [digest] })
      await handle?.fail('no such user')
    },
  ],
])(
  'a job that %s has no throttle window any more: the next job runs, and starts a new one',
  async (_how, end) => {
    await using t = await manualSetup()
    const wrong = await t.mill.enqueue(digest, { to: 'ada', n: 1 }, { expires: '5s' })
    await end(t, wrong.id)
    const right = await t.mill.enqueue(digest, { to: 'ada', n: 2 })
    expect(right).toEqual({ id: right.asked, outcome: 'inserted', asked: right.asked })
    const bulk = await t.mill.enqueueMany(digest, [{ to: 'ada', n: 3 }])
    expect(bulk).toMatchObject([{ id: right.id, outcome: 'kept' }])
    // A manually redriven job runs beside it.
    await t.mill.jobs.retry(wrong.id)
    expect(await t.mill.enqueue(digest, { to: 'ada', n: 4 })).toMatchObject({ id: right.id })
  },
)

test('a cancelled job that is redriven before the next enqueue has its window again', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(digest, { to: 'ada', n: 1 })
  await t.mill.jobs.cancel(id)
  await t.mill.jobs.retry(id)
  expect(await t.mill.enqueue(digest, { to: 'ada', n: 2 })).toMatchObject({ id, outcome: 'kept' })
})

test('of many enqueues after a cancel one creates a job, and all others return it', async () => {
  await using t = await setup()
  const wrong = await t.mill.enqueue(digest, { to: 'ada', n: 0 })
  await t.mill.jobs.cancel(wrong.id)
  const held = await t.session()
  await held.query('begin')
  const won = await t.mill.in(held).enqueue(digest, { to: 'ada', n: 1 })
  const clients = await Promise.all([1, 2, 3].map(() => setup({ schema: t.schema })))
  const calls = clients.map(({ mill }, n) => mill.enqueue(digest, { to: 'ada', n }))
  await untilBlocked(t.sql, 3)
  await held.query('commit')
  expect(won.outcome).toBe('inserted')
  const kept = { id: won.id, outcome: 'kept' }
  expect(await Promise.all(calls)).toMatchObject([kept, kept, kept])
  await Promise.all(clients.map((client) => client.close()))
})

test('two jobs of a throttled key may wait, from two windows', async () => {
  await using t = await manualSetup()
  await t.mill.enqueue(digest, { to: 'ada', n: 1 }, { delay: '1h' })
  t.clock.advance(10_000)
  await t.mill.enqueue(digest, { to: 'ada', n: 2 })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 2 })
})

test('many sessions that enqueue a throttled key get one job; a rollback frees the window', async () => {
  await using t = await setup()
  const held = await t.session()
  await held.query('begin')
  await t.mill.in(held).enqueue(digest, { to: 'ada', n: 0 })
  const clients = await Promise.all([1, 2, 3].map(() => setup({ schema: t.schema })))
  const calls = clients.map(({ mill }, n) => mill.enqueue(digest, { to: 'ada', n }))
  await untilBlocked(t.sql, 3)
  await held.query('rollback')
  const results = await Promise.all(calls)
  expect(new Set(results.map(({ id }) => id)).size).toBe(1)
  expect(results.filter(({ outcome }) => outcome === 'inserted')).toHaveLength(1)
  await Promise.all(clients.map((client) => client.close()))
})

test('an enqueue that waits for a new window returns the job of that window, not of the last', async () => {
  await using t = await manualSetup()
  const last = await t.mill.enqueue(digest, { to: 'ada', n: 0 })
  t.clock.advance(10_000)
  const held = await t.session()
  await held.query('begin')
  const won = await t.mill.in(held).enqueue(digest, { to: 'ada', n: 1 })
  const waiting = t.mill.enqueue(digest, { to: 'ada', n: 2 })
  await untilBlocked(t.sql)
  await held.query('commit')
  expect(won.id).not.toBe(last.id)
  expect(await waiting).toMatchObject({ id: won.id, outcome: 'kept' })
})

test('one call starts one window for each key, in the order of the call', async () => {
  await using t = await setup()
  const brief = defineJob('brief', {
    input: typed<string>(),
    dedup: { key: (k) => k, throttle: 1 },
  })
  const results = await t.mill.enqueueMany(brief, ['b', 'a', 'b', 'a', 'c'])
  const outcomes = results.map(({ outcome }) => outcome)
  expect(outcomes).toEqual(['inserted', 'inserted', 'kept', 'kept', 'inserted'])
  expect(results[2]?.id).toBe(results[0]?.id)
})

test('a repeated enqueue returns its own job, whichever job has the window by then', async () => {
  await using t = await manualSetup()
  const first = await t.mill.enqueue(digest, { to: 'ada', n: 1 })
  const again = () => t.mill.enqueue(digest, { to: 'ada', n: 1 }, { id: first.id })
  t.clock.advance(20_000)
  expect(await again()).toEqual({ id: first.id, outcome: 'kept', asked: first.id })
  await t.mill.enqueue(digest, { to: 'ada', n: 2 })
  expect(await again()).toMatchObject({ id: first.id, outcome: 'kept' })
  await t.sql.query('delete from throttles')
  expect(await again()).toMatchObject({ id: first.id, outcome: 'kept' })
})

test('an enqueue whose response was lost starts one window', async () => {
  await using t = await setup()
  await using proxy = await proxyTo(t.url)
  await using other = await setup({ schema: t.schema, database: proxy.url, wake: 'poll' })
  const lost = proxy.dropResponse('insert_throttled')
  const result = await other.mill.enqueue(digest, { to: 'ada', n: 1 })
  await lost
  expect(result).toEqual({ id: result.asked, outcome: 'inserted', asked: result.asked })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ ready: 1 })
})

test('throttle windows that ended a minute ago are pruned in batches, and no others', async () => {
  await using t = await manualSetup()
  const clients = Array.from({ length: 7 }, (_, n) => ({ to: `client ${n}`, n }))
  await t.mill.enqueueMany(digest, clients)
  t.clock.advance(70_001)
  await t.mill.enqueue(digest, { to: 'ada', n: 1 })
  const namespace = createNamespace(t.schema)
  const params: Parameters & { readonly most: number } = {
    most: 5,
    now: instantText(t.clock.now()),
  }
  const prune = async (): Promise<unknown> => {
    const { text, values } = bind(pruneThrottles, params, namespace)
    return (await t.sql.query(text, [...values])).rows
  }
  expect([await prune(), await prune(), await prune()]).toEqual([
    [{ pruned: 5 }],
    [{ pruned: 2 }],
    [{ pruned: 0 }],
  ])
  expect(await t.mill.enqueue(digest, { to: 'ada', n: 2 })).toMatchObject({ outcome: 'kept' })
})
