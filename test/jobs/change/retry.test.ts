import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { typed } from '../../../src/core/schema.ts'
import { parseHint } from '../../../src/database/notifier/hint.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { GiveUp } from '../../../src/worker/settle/control-errors.ts'
import { collect } from '../../support/collect.ts'
import { insertFinished } from '../../support/finished.ts'
import {
  assertEachJobInOneTable,
  assertRunsRecordedOnce,
  manualSetup,
  NOON,
  countRows,
  setup,
} from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

test('a retried job is pending again with the same id, its failures are forgotten and its run numbers continue', async () => {
  await using t = await setup()
  const kind = defineJob('second-try', { input: typed<{ n: number }>(), retry: { failures: 1 } })
  const worker = t.mill.worker().handle(kind, (_input, run) => {
    if (run.number === 1) throw new GiveUp('no use')
  })
  await worker.start()
  const { id } = await t.mill.enqueue(kind, { n: 1 })
  await until(async () => (await t.mill.jobs.get(id))?.state === 'dead')
  expect(await t.mill.jobs.retry(id, { by: 'ada' })).toMatchObject({ matched: 1, applied: 1 })
  await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  await worker.stop()

  const journal = await collect(t.mill.jobs.journal(id))
  expect(journal).toMatchObject([
    { outcome: 'dead', run: 1, reason: 'gave-up', error: { message: 'no use' } },
    { outcome: 'redriven', by: 'ada', note: null },
    { outcome: 'completed', run: 2 },
  ])
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 2, failures: 0 })
  await assertEachJobInOneTable(t.sql, t.schema)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test.each(['dead', 'cancelled'] as const)(
  'a retried %s job is due now with its options, without expiry, and its earlier end is kept in full',
  async (state) => {
    await using t = await manualSetup()
    const options = { leaseMs: 7_000, failures: 3 }
    const id = await insertFinished(t.sql, { state, run: 4, failures: 3, priority: 2, options })
    t.clock.advance(5_000)
    expect(await t.mill.jobs.retry([id])).toMatchObject({ matched: 1, applied: 1 })

    expect(await t.mill.jobs.get(id)).toMatchObject({
      state: 'pending',
      waiting: 'due',
      dueAt: new Date(NOON + 5_000),
      expiresAt: null,
      queue: 'ended',
      priority: 2,
      run: 4,
      failures: 0,
      failureLimit: 3,
      createdAt: new Date(NOON),
    })
    const { rows } = await t.sql.query('select reason, lease_ms::int as lease, sibling from ready')
    expect(rows).toEqual([{ reason: 'redrive', lease: 7_000, sibling: '' }])
    const ended = await t.sql.query(
      `select at, run, failures, worker, started_at, reason, decided_by, why, note, attachment, error from journal
       where job_id = $1 and outcome = $2`,
      [id, state],
    )
    expect(ended.rows).toEqual([
      {
        at: new Date(NOON),
        run: 4,
        failures: 3,
        worker: 'w',
        started_at: new Date(NOON),
        reason: state === 'dead' ? 'failed' : null,
        decided_by: 'ada',
        why: 'because',
        note: 'noted',
        attachment: { a: 1 },
        error: state === 'dead' ? { name: 'Error', message: 'last' } : null,
      },
    ])
    const journal = await collect(t.mill.jobs.journal(id))
    expect(journal.map(({ outcome }) => outcome)).toEqual(['retried', state, 'redriven'])
    expect(journal.at(-1)).toMatchObject({
      by: null,
      at: new Date(NOON + 5_000),
      dueAt: new Date(NOON + 5_000),
    })
  },
)

test('a retried job with a key is pending beside another job with the same key', async () => {
  await using t = await manualSetup()
  const id = await insertFinished(t.sql, { dedupKey: 'k' })
  await t.sql.query(
    `insert into ready (job_id, queue, kind, due_at, lease_ms, run, failures, priority, dedup_key)
     values ($1, 'ended', 'ended', $2, 1, 0, 0, 5, 'k')`,
    [createId(NOON), new Date(NOON)],
  )
  expect(await t.mill.jobs.retry(id)).toMatchObject({ matched: 1, applied: 1 })
  const { rows } = await t.sql.query('select sibling from ready where job_id = $1', [id])
  expect(rows).toEqual([{ sibling: id }])
})

test('a retry matches pending, running and completed jobs but leaves them alone; jobs without a record do not match', async () => {
  await using t = await manualSetup()
  const kind = defineJob('plain', { input: typed<{ n: number }>() })
  const waiting = (await t.mill.enqueue(kind, { n: 1 })).id
  const completed = await insertFinished(t.sql, { state: 'completed' })
  const changed = await t.mill.jobs.retry([waiting, completed, createId(NOON)])
  expect(changed).toMatchObject({ matched: 2, applied: 0 })
  expect(await t.mill.jobs.get(completed)).toMatchObject({ state: 'completed' })
  expect(await t.mill.jobs.get(waiting)).toMatchObject({ state: 'pending', waiting: 'due' })
})

test('many ids are retried in chunks, and an id passed twice counts once', async () => {
  await using t = await manualSetup()
  const ids: string[] = []
  for (let n = 0; n < 1_100; n += 1) ids.push(createId(NOON))
  await t.sql.query(
    `insert into jobs (id, kind, queue, payload, priority, created_at)
     select id, 'k', 'q', '1', 5, $2 from unnest($1::text[]) id`,
    [ids, new Date(NOON)],
  )
  await t.sql.query(
    `insert into finished (job_id, state, reason, kind, queue, finished_at, run, failures)
     select id, 'dead', 'failed', 'k', 'q', $2, 1, 1 from unnest($1::text[]) id`,
    [ids, new Date(NOON)],
  )
  using statements = watchStatements(t.schema)
  const changed = await t.mill.jobs.retry([...ids, ...ids.slice(0, 10)])
  expect(changed).toMatchObject({ matched: 1_100, applied: 1_100 })
  expect(statements.count('redrive_jobs')).toBe(3)
  expect(await countRows(t.sql, t.schema)).toEqual({
    jobs: 1_100,
    ready: 1_100,
    leases: 0,
    finished: 0,
  })
})

test('a retry sends one notification for each queue', async () => {
  await using t = await manualSetup()
  const ids = [await insertFinished(t.sql), await insertFinished(t.sql)]
  const received: string[] = []
  const listener = await t.session()
  listener.on('notification', ({ payload = '' }) => received.push(payload))
  await listener.query(`listen ${createNamespace(t.schema).channel}`)
  await t.mill.jobs.retry(ids)
  await t.sql.query(`select pg_notify($1, 'the end')`, [createNamespace(t.schema).channel])
  await until(() => received.at(-1) === 'the end')
  expect(received.slice(0, -1).map(parseHint)).toEqual([
    { type: 'due', queue: 'ended', dueAt: NOON },
  ])
})

test('two clients that retry one job at once move it once', async () => {
  await using t = await manualSetup()
  await using other = await manualSetup({ schema: t.schema })
  const ids = []
  for (let n = 0; n < 40; n += 1) ids.push(await insertFinished(t.sql))
  const changes = await Promise.all([
    t.mill.jobs.retry(ids),
    other.mill.jobs.retry(ids.toReversed()),
  ])
  expect(changes.map(({ applied }) => applied).reduce((sum, each) => sum + each)).toBe(40)
  const { rows } = await t.sql.query<{ outcome: string; n: number }>(
    'select outcome, count(*)::int as n from journal group by outcome order by outcome',
  )
  expect(rows).toEqual([
    { outcome: 'dead', n: 40 },
    { outcome: 'redriven', n: 40 },
    { outcome: 'retried', n: 40 },
  ])
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('the name of the caller is kept as far as the server can store it: U+0000 becomes U+FFFD', async () => {
  await using t = await manualSetup()
  const id = await insertFinished(t.sql)
  await t.mill.jobs.retry(id, { by: 'a\u0000b' })
  expect((await collect(t.mill.jobs.journal(id))).at(-1)).toMatchObject({ by: 'a\ufffdb' })
})

test('a retry rejects an invalid id, an invalid option and an aborted signal', async () => {
  await using t = await manualSetup()
  await expect(t.mill.jobs.retry('nonsense')).rejects.toMatchObject({ option: 'id' })
  // @ts-expect-error there is no such option
  await expect(t.mill.jobs.retry([], { who: 'ada' })).rejects.toMatchObject({ option: 'who' })
  const id = await insertFinished(t.sql)
  const signal = AbortSignal.abort(new Error('enough'))
  await expect(t.mill.jobs.retry(id, { signal })).rejects.toThrow('enough')
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'dead' })
})
