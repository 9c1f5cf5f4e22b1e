// @module-tag slow
import { expect, test } from 'vitest'
import { idPrefixAt } from '../../../src/core/id.ts'
import { typed } from '../../../src/core/schema.ts'
import { statementChannel } from '../../../src/core/contracts/telemetry.ts'
import type { JobFilter, JobListOptions } from '../../../src/jobs/inspect/list/list-options.ts'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { seed } from '../../support/seed.ts'
import { watchStatements } from '../../support/statements.ts'

const greet = defineJob('greet', { input: typed<{ n: number }>() })
const BODIES = new Set(['input', 'carry', 'attachment', 'result'])

async function ids(t: ManualSetup, filter: JobFilter): Promise<string[]> {
  const found: string[] = []
  for await (const { id } of t.mill.jobs.list(filter)) found.push(id)
  return found
}

const idOf = (time: number): string => `${idPrefixAt(time)}${'0'.repeat(16)}`

async function end({ sql }: ManualSetup, id: string, state: 'completed' | 'dead'): Promise<void> {
  await sql.query(
    `with gone as (delete from ready where job_id = $1 returning *)
     insert into finished (job_id, state, reason, kind, queue, finished_at, run, failures)
     select job_id, $2::text, case when $2::text = 'dead' then 'failed' end, kind, queue, due_at, 1, 0 from gone`,
    [id, state],
  )
}

test('a list without bodies leaves out inputs, carries, results, attachments and stack traces', async () => {
  await using t = await manualSetup()
  const created = await t.mill.enqueueMany(greet, [{ n: 1 }, { n: 2 }, { n: 3 }])
  const [first = '', second = ''] = created.map(({ id }) => id)
  await end(t, first, 'completed')
  await end(t, second, 'dead')
  await t.sql.query(`update finished set result = '"large"', attachment = '[1]', note = 'done'`)
  const error = { name: 'Error', message: 'no', code: 'E1', stack: 'at …', truncated: false }
  await t.sql.query(`update finished set error = $1 where state = 'dead'`, [JSON.stringify(error)])
  const whole = []
  for await (const job of t.mill.jobs.list()) whole.push(job)
  const brief = []
  for await (const job of t.mill.jobs.list({}, { bodies: false })) brief.push(job)

  expect(whole.map((job) => 'input' in job && 'carry' in job)).toEqual([true, true, true])
  expect(brief).toEqual(
    whole.map((job) => {
      const rest = Object.entries(job).filter(([name]) => !BODIES.has(name))
      const facts: Record<string, unknown> = Object.fromEntries(rest)
      return job.state === 'dead'
        ? { ...facts, error: { name: 'Error', message: 'no', code: 'E1' } }
        : facts
    }),
  )
  expect(brief.flatMap(Object.keys)).not.toEqual(expect.arrayContaining(['input']))
})

test('a page of a slow search ends at its time limit, and the next one continues', async () => {
  await using t = await manualSetup()
  await seed(t.sql, { ready: 1, leases: 1, finished: 50_000 })
  const page = (options: JobListOptions) => t.mill.jobs.list({ kind: 'rare' }, options).page()
  await t.sql.query(
    `update finished set kind = 'rare' where job_id = (select min(job_id) from finished)`,
  )
  using statements = watchStatements(t.schema)
  // The clock stands still: this one searches to the end.
  expect((await page({ within: '1s' })).items).toHaveLength(1)
  const steps = statements.names.length
  expect(steps).toBeGreaterThan(2)

  using _ticking = advanceWithStatements(t)
  const first = await page({ within: '1s' })
  const looked = { count: 20_002, until: expect.any(Date), ended: false }
  expect(first).toEqual({ items: [], next: expect.any(String), looked })
  expect(statements.names.length).toBe(steps + 1)
  let last = first
  while (last.next !== null) last = await page({ within: '1s', cursor: last.next })
  expect(last.items).toHaveLength(1)
})

test('lists find all jobs enqueued in a period, and with trustIds search for it by the ids', async () => {
  await using t = await manualSetup()
  const old = idOf(NOON - 7_200_000)
  const lately = idOf(NOON - 60_000)
  for (const id of [old, lately]) await t.mill.enqueue(greet, { n: 1 }, { id })
  const createdAfter = new Date(NOON - 1)
  expect(await ids(t, {})).toEqual([lately, old])
  expect(await ids(t, { createdAfter })).toEqual([lately, old])
  const trusting = t.mill.jobs.list({ createdAfter }, { trustIds: true })
  expect((await trusting.page()).items.map(({ id }) => id)).toEqual([lately])
  expect(await ids(t, { createdAfter: new Date(NOON) })).toEqual([])
  const { applied } = await t.mill.jobs.cancel({ createdAfter })
  expect(applied).toBe(2)
})

const at = (minute: number): Date => new Date(NOON + minute * 60_000)

test('a page says how many jobs it read, and until when; a list can begin at a time', async () => {
  await using t = await manualSetup()
  const created: string[] = []
  for (let minute = 0; minute < 6; minute += 1) {
    const id = idOf(NOON + minute * 60_000)
    created.push(id)
    await t.mill.enqueue(greet, { n: minute % 3 }, { id })
  }
  await end(t, created[1] ?? '', 'completed')
  await end(t, created[2] ?? '', 'dead')
  const page = async (filter: JobFilter, options: JobListOptions) => {
    const { items, looked } = await t.mill.jobs.list(filter, options).page()
    return [items.map(({ id }) => created.indexOf(id)), looked]
  }
  expect(await page({}, { limit: 2 })).toEqual([[5, 4], { count: 2, until: at(4), ended: false }])
  expect(await page({}, {})).toEqual([[5, 4, 3, 2, 1, 0], { count: 6, until: at(0), ended: true }])
  expect(await page({ text: '"n":2' }, { limit: 1 })).toEqual([
    [5],
    { count: 1, until: at(5), ended: false },
  ])
  expect(await page({ state: ['dead', 'pending'] }, { from: at(3), limit: 2 })).toEqual([
    [3, 2],
    { count: 2, until: at(2), ended: false },
  ])
  expect(await page({}, { from: at(4), order: 'oldest' })).toEqual([
    [4, 5],
    { count: 2, until: at(5), ended: true },
  ])
  expect(await page({ kind: 'missing' }, { from: new Date(0) })).toEqual([
    [],
    { count: 0, until: null, ended: true },
  ])
})

/** Each statement takes a second. */
function advanceWithStatements({ clock }: ManualSetup): Disposable {
  const listener = (): void => clock.advance(1_000)
  statementChannel.asyncEnd.subscribe(listener)
  return { [Symbol.dispose]: () => statementChannel.asyncEnd.unsubscribe(listener) }
}
