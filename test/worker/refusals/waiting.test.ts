import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, defineOutbox, typed } from '../../../src/index.ts'
import type { JobKind, Mill, Run } from '../../../src/index.ts'
import { trimJournal } from '../../../src/jobs/retention-statements.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { testMill } from '../../../src/testing/index.ts'
import { addJob, publish } from '../../jobs/add-job/calls.ts'
import { collect } from '../../support/collect.ts'
import { millrace } from '../../support/command-line.ts'
import { databaseOfFile, poolOfFile } from '../../support/file-database.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { continueRefused } from '../../support/refused-jobs.ts'
import { runSql } from '../../support/sql.ts'

const TIMESTAMP = Date.UTC(2030, 0, 1)
const DAY = 86_400_000
const report = defineJob('report')

type Handler = (input: unknown, run: Run) => unknown
const wrong: Handler = (_, run) => run.pause({ for: TIMESTAMP })
const corrected: Handler = () => undefined

/** A worker that starts a minute later, does all that it can, and stops. */
async function visit({ mill, clock }: ManualSetup, kind: JobKind, handler: Handler): Promise<void> {
  clock.advance(60_000)
  await mill.worker().handle(kind, handler).run({ until: 'idle' })
}

async function refusedIds(mill: Pick<Mill, 'jobs'>): Promise<readonly string[]> {
  return (await collect(mill.jobs.list({ waiting: 'refused' }))).map(({ id }) => id)
}

test('no restart continues a refused job, and the command of jobs.explain continues only those of its kind', async () => {
  await using t = await manualSetup()
  const other = defineJob('other')
  const failing = defineJob('report', { retry: { backoff: { type: 'fixed', base: '20d' } } })
  const { id } = await t.mill.enqueue(report)
  const ofOtherKind = await t.mill.enqueue(other)
  await visit(t, report, wrong)
  await visit(t, other, wrong)
  const retrying = await t.mill.enqueue(failing)
  await visit(t, failing, () => Promise.reject(new Error('down')))
  const scheduled = await t.mill.enqueue(report, undefined, { delay: '20d' })

  t.clock.advance(2 * DAY)
  await visit(t, report, corrected)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'pending', run: 1, failures: 0 })
  expect((await refusedIds(t.mill)).toSorted()).toEqual([id, ofOtherKind.id].toSorted())

  const [, args = ''] =
    /`npx --no-install millrace (.*?)`/.exec((await t.mill.jobs.explain(id)).summary) ?? []
  expect((await millrace([...args.split(' '), '--database', t.url])).code).toBe(0)
  const { rows } = await t.sql.query(`select job_id from journal where outcome = 'rescheduled'`)
  expect(rows).toEqual([{ job_id: id }])
  expect(await refusedIds(t.mill)).toEqual([ofOtherKind.id])
  for (const spared of [retrying, scheduled])
    expect(await t.mill.jobs.get(spared.id)).toMatchObject({ state: 'pending' })
})

async function assertKeepsWaiting(
  kind: JobKind,
  call: (t: ManualSetup) => Promise<unknown>,
): Promise<void> {
  await using t = await manualSetup()
  await publish(t, [kind])
  const { id } = await t.mill.enqueue(kind, 'old')
  await visit(t, kind, wrong)

  await call(t)
  expect(await refusedIds(t.mill)).toEqual([id])
  expect((await t.mill.jobs.explain(id)).reasons[0]).toMatchObject({ code: 'refused' })

  const inputs: unknown[] = []
  await continueRefused(t.mill)
  await visit(t, kind, (each) => void inputs.push(each))
  expect(inputs).toEqual(['new'])
}

describe('a call with the key of a refused job changes its input, but does not make it due', () => {
  const input = typed<string>()
  const KINDS = {
    replace: defineJob('sync', { input, dedup: () => 'key' }),
    'a new due time': defineJob('sync', { input, dedup: { key: () => 'key', due: 'new' } }),
    debounce: defineJob('sync', { input, dedup: { key: () => 'key', debounce: '1s' } }),
    keepBackoff: defineJob('sync', { input, dedup: { key: () => 'key', keepBackoff: true } }),
  }
  const merging = defineJob('sync', {
    input,
    dedup: () => 'key',
    expires: '1d',
    merge: (_, incoming) => ({ input: incoming.input }),
  })

  test.each(Object.entries({ ...KINDS, 'a merge function': merging }))('%s', (_, kind) =>
    assertKeepsWaiting(kind, (t) => t.mill.enqueue(kind, 'new')),
  )

  test.each(Object.entries(KINDS))('%s, from SQL', (_, kind) =>
    assertKeepsWaiting(kind, (t) => addJob(t.sql, 'sync', { payload: '"new"', dedup_key: 'key' })),
  )
})

test('a signal does not wake a refused workflow that also has a step in backoff', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const flow = defineJob('flow', { signals: { paid: typed<number>() } })
  const handlers = defineHandlers().handle(flow, async (_, run) => {
    await Promise.all([
      run.step('poll', () => Promise.reject(new Error('down')), {
        retry: { failures: 3, backoff: { type: 'fixed', base: '20d' } },
      }),
      run.waitFor('paid'),
      run.sleep('first', '1h').then(() => run.sleep('second', TIMESTAMP)),
    ])
  })
  const [direct, bySql] = [await mill.enqueue(flow), await mill.enqueue(flow)]
  for (const _ of [direct, bySql])
    await expect(mill.drain(handlers, { for: '2h' })).rejects.toThrow('Refused')

  await mill.signal(flow, direct.id, 'paid', 1)
  await runSql(
    await databaseOfFile(),
    `select ${mill.schema}.send_signal('flow', 'paid', '1', job_id => $1)`,
    [bySql.id],
  )

  expect(await mill.drain(handlers, { for: '1h' })).toEqual([])
  expect(await refusedIds(mill)).toHaveLength(2)
})

test.each([
  ['the client', (t: ManualSetup, id: string) => t.mill.jobs.cancel(id)],
  ['SQL', (t: ManualSetup, id: string) => t.sql.query('select cancel_job($1)', [id])],
])('undoing a cancel by %s leaves the job refused, and a retry runs it', async (_, cancel) => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(report)
  await visit(t, report, wrong)

  await cancel(t, id)
  expect(await t.mill.jobs.get(id)).not.toHaveProperty('wasDueAt')
  await t.mill.jobs.retry(id, { due: 'as-before' })
  expect(await t.mill.jobs.get(id)).toMatchObject({ waiting: 'retrying' })
  expect((await t.mill.jobs.explain(id)).reasons[0]).toMatchObject({
    mistake: 'timestamp-as-duration',
  })

  await cancel(t, id)
  await t.mill.jobs.retry(id)
  await visit(t, report, corrected)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 2 })
})

test('undoing the cancel of a parent leaves its child refused', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const parent = defineJob('parent')
  const handlers = defineHandlers()
    .handle(parent, (_, run) => run.call(report, undefined))
    .handle(report, wrong)
  const { id } = await mill.enqueue(parent)
  await expect(mill.drain(handlers)).rejects.toThrow('Refused')
  const refused = await refusedIds(mill)

  await mill.jobs.cancel(id)
  await mill.drain(handlers)
  expect(await refusedIds(mill)).toEqual([])
  await mill.jobs.retry(id, { due: 'as-before' })
  await mill.drain(handlers, { for: '1h' })

  expect(await refusedIds(mill)).toEqual(refused)
})

test('a refused message keeps its place and its refusal through a cancel and its undo', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const hooks = defineOutbox('hooks', {
    message: typed<number>(),
    key: () => 'one',
    onDead: 'continue',
  })
  const delivered: number[] = []
  const release = (delay: number) =>
    defineHandlers().deliver(hooks, async (n) => {
      await mill.enqueue(report, undefined, { delay })
      delivered.push(n)
    })
  const { id } = await mill.send(hooks, 1)
  await expect(mill.drain(release(TIMESTAMP))).rejects.toThrow('Refused')

  await mill.jobs.cancel(id)
  await mill.jobs.retry(id, { due: 'as-before' })
  await mill.send(hooks, 2)
  expect(await mill.drain(release(0), { for: '1h' })).toEqual([])
  expect(await mill.jobs.get(id)).toMatchObject({ waiting: 'retrying' })

  await continueRefused(mill)
  await mill.drain(release(0))
  expect(delivered).toEqual([1, 2])
})

test('trimming a journal spares the refusal, and a job whose entry is gone is still reported', async () => {
  await using t = await manualSetup()
  const { id } = await t.mill.enqueue(report)
  await visit(t, report, wrong)
  for (const priority of [1, 2, 3] as const) await t.mill.jobs.reschedule(id, { priority })

  const params = { after: '0', keep: 1, most: 10 }
  const { text, values } = bind(trimJournal, params, createNamespace(t.schema))
  await t.sql.query(`select setval('journal_id_seq', 96); update journal set id = default`)
  await t.sql.query(text, [...values])
  const { rows } = await t.sql.query('select outcome from journal order by id')
  expect(rows).toEqual([{ outcome: 'retried' }, { outcome: 'rescheduled' }])

  await t.sql.query('delete from journal')
  expect((await t.mill.jobs.explain(id)).reasons[0]).toMatchObject({ code: 'refused' })
  expect(await t.mill.health.attention()).toContainEqual(
    expect.objectContaining({ rule: 'runs-refused', job: id }),
  )
})
