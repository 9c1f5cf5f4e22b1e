import { defineJob, defineOutbox, defineStream, GiveUp, typed } from 'millrace'
import { expect, test } from 'vitest'
import { insertFinished } from '../support/finished.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

/** Failed runs of the kind `noisy`, one millisecond apart, after noon. */
async function failNoisy(t: ManualSetup, runs: number): Promise<void> {
  const id = await insertFinished(t.sql, { kind: 'noisy', state: 'cancelled' })
  await t.sql.query(
    `insert into journal (job_id, at, run, failures, outcome, worker)
     select $1, to_timestamp($2::float8 / 1000) + i * interval '1 ms', 1, 1, 'retried', 'w'
     from generate_series(1, $3::int) i`,
    [id, NOON, runs],
  )
  t.clock.advance(60_000)
}

test('the failures of a kind are found behind thousands of newer ones', async () => {
  await using t = await manualSetup()
  for (let n = 0; n < 3; n += 1) await insertFinished(t.sql, { kind: 'mail' })
  await failNoisy(t, 6_000)
  const board = boardOf(t.mill)
  expect((await board.get('api/failures?kind=mail')).json).toMatchObject({
    isComplete: true,
    groups: expect.arrayContaining([
      expect.objectContaining({ runs: 3, dead: 3 }),
      expect.objectContaining({ runs: 3, dead: 0 }),
    ]),
  })
  expect((await board.get('api/failures?kind=noisy')).json).toMatchObject({
    isComplete: false,
    until: new Date(NOON + 1_001).toISOString(),
    groups: [{ runs: 5_000 }],
  })
  expect((await board.get('api/overview')).json).toMatchObject({ hasAllFailures: false })
})

test(
  'a search for a kind that ends early says so, and keeps what it found',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await insertFinished(t.sql, { kind: 'mail' })
    await failNoisy(t, 50_100)
    expect(await t.mill.jobs.failures({ kind: 'mail' })).toMatchObject({
      isComplete: false,
      until: new Date(NOON + 101),
      groups: [{ dead: 1 }],
    })
  },
)

test(
  'a finding shows the unread events of a long stream as a bound',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const orders = defineStream('orders', { data: typed<number>() })
    await t.mill.streams.save(orders, 'search', 0)
    await t.mill.publishMany(
      orders,
      Array.from({ length: 12_000 }, (_, data) => ({ data })),
    )
    expect((await boardOf(t.mill).get('api/attention')).json).toMatchObject({
      findings: [{ message: expect.stringMatching(/has (10,000\+|12,000) events to read/) }],
    })
  },
)

const hooks = defineOutbox('hooks', { message: typed<string>(), key: () => 'acme', onDead: 'halt' })

async function halt(t: ManualSetup, messages: number): Promise<readonly string[]> {
  const ids: string[] = []
  for (let n = 0; n < messages; n += 1) ids.push((await t.mill.send(hooks, `message ${n}`)).id)
  await t.mill
    .worker()
    .deliver(hooks, () => Promise.reject(new GiveUp('refused')))
    .start()
  await until(async () => (await t.mill.outboxes.halted()).length === 1)
  return ids
}

test(
  'a finding shows the messages behind a halted key as a bound',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await halt(t, 1_005)
    expect((await boardOf(t.mill).get('api/attention')).text).toContain(
      '1,000+ messages wait behind',
    )
  },
)

test('two operators who skip the same message skip no other one', async () => {
  await using t = await manualSetup()
  const [first, second] = await halt(t, 3)
  const skip = async (id: unknown, outbox = 'hooks'): Promise<number> =>
    (await boardOf(t.mill).post('api/outboxes/skip', { outbox, id })).status
  expect([await skip(second), await skip(first, 'other')]).toEqual([404, 404])
  expect((await Promise.all([skip(first), skip(first)])).toSorted((a, b) => a - b)).toEqual([
    200, 404,
  ])
  await until(async () => (await t.mill.outboxes.halted())[0]?.id === second)
  expect(await skip(first)).toBe(404)
  expect(await t.mill.outboxes.halted()).toMatchObject([{ id: second }])
})

test('names of every type are found, in any case', async () => {
  await using t = await manualSetup()
  const kind = defineJob('Sync-kind', { queue: 'Sync-queue' })
  await t.mill.enqueue(kind)
  for (let n = 0; n < 101; n += 1)
    await t.mill.schedule(`A ${n}`, { every: '1d', kind: defineJob('other') })
  await t.mill.schedule('Sync-schedule', { every: '1d', kind: defineJob('other') })
  await t.mill.publish(defineStream('Sync-stream', { data: typed<number>() }), 1)
  const { json } = await t.mill.withLock('Sync-lock', { ttl: '1m' }, () =>
    boardOf(t.mill).post('api/names', { text: 'sYNC' }),
  )
  expect(json).toEqual({
    names: ['kind', 'queue', 'schedule', 'stream', 'lock'].map((type) => ({
      type,
      name: `Sync-${type}`,
    })),
  })
})
