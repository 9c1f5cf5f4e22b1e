import { expect, test } from 'vitest'
import { defineJob, GiveUp, InvalidOptionError, typed } from 'millrace'
import { untilBlocked } from '../../support/blocked.ts'
import { gate } from '../../support/gate.ts'
import { assertEachJobInOneTable, countRows, setup } from '../../support/mill.ts'
import { proxyTo } from '../../support/proxy.ts'
import { until } from '../../support/until.ts'

const input = typed<{ order: string; n?: number }>()
const ship = defineJob('ship', {
  input,
  dedup: { key: ({ order }) => order, scope: 'record' },
  keep: { completed: '7d' },
})
const A = { order: 'a' }
const OWN_ID = '01ARZ3NDEKTSV4RRFFQ69G5FAV'

test('merge and rerun are rejected with scope record', () => {
  const dedup = { key: 'k', scope: 'record' } as const
  const withMerge = () => defineJob('ship', { dedup, merge: 'replace' })
  expect(withMerge).toThrow(InvalidOptionError)
  expect(withMerge).toThrow(/merge.*replace.*scope: 'record'.*Remove/)
  // @ts-expect-error -- rerun needs scope live
  expect(() => defineJob('ship', { dedup: { ...dedup, rerun: true } })).toThrow("scope: 'live'")
})

test.each(['completed', 'dead', 'cancelled'])(
  'a job holds its key while it is pending, running and %s, until its record is deleted',
  async (state) => {
    await using t = await setup()
    using runs = gate()
    const { id } = await t.mill.enqueue(ship, A)
    const expectKept = async () =>
      expect(await t.mill.enqueue(ship, { ...A, n: 2 })).toMatchObject({ id, outcome: 'kept' })
    await expectKept()
    await using worker = t.mill.worker().handle(ship, async () => {
      await runs.enter('run')
      if (state !== 'completed') throw new GiveUp('no')
    })
    await worker.start()
    await until(() => runs.now === 1)
    if (state === 'cancelled') await t.mill.jobs.cancel(id)
    await expectKept()
    runs.open()
    const ended = await t.mill.jobs.wait(id)
    expect([ended.state, ended.input]).toEqual([state, A])
    await expectKept()
    expect(await t.mill.jobs.get(id)).toEqual(ended)
    await t.mill.jobs.cleanup({ finishedBefore: new Date('2999-01-01') })
    expect(await t.mill.enqueue(ship, A)).toMatchObject({ outcome: 'inserted' })
  },
)

test('keys and kinds are independent, and a repeated id takes no key', async () => {
  await using t = await setup()
  const bill = defineJob('bill', {
    input,
    dedup: { key: 'b', scope: 'record' },
    keep: { completed: '7d' },
  })
  await t.mill.enqueue(ship, A, { id: OWN_ID })
  await t.mill.enqueue(bill, A)
  const b = { order: 'b' }
  expect(
    await Promise.all([t.mill.enqueue(ship, b, { id: OWN_ID }), t.mill.enqueue(ship, b)]),
  ).toMatchObject([{ id: OWN_ID, outcome: 'kept' }, { outcome: 'inserted' }])
})

test('enqueueMany creates the first job of each free key', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(ship, A)
  await t.mill.jobs.cancel(id)
  const inputs = ['b', 'a', 'b', 'c', 'a'].map((order, n) => ({ order, n }))
  const results = await t.mill.enqueueMany(ship, inputs)
  const b = results[0]?.id ?? ''
  expect(results).toMatchObject([
    { outcome: 'inserted' },
    { id, outcome: 'kept' },
    { id: b, outcome: 'kept' },
    { outcome: 'inserted' },
    { id, outcome: 'kept' },
  ])
  expect(await t.mill.jobs.get(b)).toMatchObject({ input: { n: 0 } })
})

test.each([
  ['commit', 'kept'],
  ['rollback', 'inserted'],
])('an enqueue waits for an open transaction, and after its %s is %s', async (end, outcome) => {
  await using t = await setup()
  const held = await t.session()
  await held.query('begin')
  const { id } = await t.mill.in(held).enqueue(ship, A)
  // The job leaves `ready` before the waiting call continues, as if a worker had been faster.
  await held.query(
    `with gone as (delete from ready where job_id = $1 returning *)
     insert into finished (job_id, state, kind, queue, run, failures, finished_at)
     select job_id, 'completed', kind, queue, 1, 0, now() from gone`,
    [id],
  )
  const second = t.mill.enqueue(ship, A)
  await untilBlocked(t.sql)
  await held.query(end)
  expect(await second).toMatchObject({ outcome })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1 })
})

test(
  'clients that race with each other and with a worker create one job for each key',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using one = await setup({ schema: t.schema })
    await using other = await setup({ schema: t.schema })
    await using worker = t.mill.worker().handle(ship, () => {})
    await worker.start()
    for (let n = 0; n < 30; n += 1) {
      const job = { order: String(n) }
      const calls = [t, one, other].flatMap(({ mill }) => [
        mill.enqueue(ship, job),
        mill.enqueue(ship, job),
        mill.enqueueMany(ship, [job, job]),
      ])
      const results = (await Promise.all(calls)).flat()
      expect(new Set(results.map(({ id }) => id)).size).toBe(1)
      expect(results.filter(({ outcome }) => outcome === 'inserted')).toHaveLength(1)
    }
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test.each([
  ['repeatable read', 'pending'],
  ['repeatable read', 'ended'],
  ['serializable', 'ended'],
])('a %s transaction that cannot see the %s job fails to serialize', async (level, state) => {
  await using t = await setup()
  const old = await t.session()
  await old.query(`begin isolation level ${level}; select 1`)
  const { id } = await t.mill.enqueue(ship, A)
  if (state === 'ended') await t.mill.jobs.cancel(id)
  await expect(t.mill.in(old).enqueue(ship, A)).rejects.toMatchObject({ sqlstate: '40001' })
  await old.query(`rollback; begin isolation level ${level}`)
  expect(await t.mill.in(old).enqueue(ship, A)).toMatchObject({ id, outcome: 'kept' })
  await old.query('commit')
})

test('run.enqueue and tx.enqueue find the record', async () => {
  await using t = await setup()
  const parent = defineJob('parent', { input: typed<boolean>() })
  await t.mill.jobs.cancel((await t.mill.enqueue(ship, A)).id)
  await using worker = t.mill.worker().handle(parent, async (isInTransaction, run) => {
    const jobs = [A, { order: 'b' }, { order: 'b' }]
    if (!isInTransaction) for (const job of jobs) await run.enqueue(ship, job)
    else
      await run.transaction(async (tx) => {
        for (const job of jobs) await tx.enqueue(ship, job)
      })
  })
  await worker.start()
  for (const { id } of await t.mill.enqueueMany(parent, [false, true]))
    expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 4, ready: 1 })
})

test.each(['enqueue', 'enqueueMany'])(
  'after a lost response %s still reports its own job as inserted',
  async (method) => {
    await using direct = await setup()
    await using proxy = await proxyTo(direct.url)
    await using t = await setup({ schema: direct.schema, database: proxy.url, wake: 'poll' })
    const lost = proxy.dropResponse('commit\0')
    const results = await (method === 'enqueue'
      ? Promise.all([t.mill.enqueue(ship, A), t.mill.enqueue(ship, A)])
      : t.mill.enqueueMany(ship, [A, A]))
    await lost
    expect(results).toMatchObject([
      { outcome: 'inserted' },
      { id: results[0]?.id, outcome: 'kept' },
    ])
    expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 1 })
  },
)
