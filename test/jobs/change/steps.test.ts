import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError } from '../../../src/index.ts'
import type { ChangedStep, JobFilter, StepOptions } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { insertFinished } from '../../support/finished.ts'
import { assertEachJobInOneTable, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'

const BROKEN = { state: 'dead', error: { name: 'HttpError', message: 'status #' } } as const
const visit = defineJob('visit')
// Shorter than any statement, so that each step ends after one chunk.
const BRIEFLY = { within: 1 }

/** Dead jobs, of which every second has the error. */
async function insertDead({ sql }: Setup, count: number): Promise<void> {
  await insertFinished(sql, { run: 1 })
  await sql.query('delete from journal')
  await sql.query(
    `insert into jobs (id, kind, queue, payload, priority, created_at)
     select '01ARZ3NDEK' || lpad(i::text, 16, '0'), kind, queue, payload, priority, created_at
     from jobs, generate_series(2, $1::int) i`,
    [count],
  )
  await sql.query(
    `insert into finished (job_id, state, reason, kind, queue, finished_at, run, failures)
     select id, 'dead', 'failed', kind, queue, created_at, 1, 1 from jobs on conflict do nothing`,
  )
  await sql.query(
    `update finished set error = json_build_object('name', 'HttpError', 'message', 'status ' || 400 + n)
     from (select job_id as id, row_number() over (order by job_id) as n from finished) f where id = job_id and n % 2 = 0`,
  )
}

/** All pending jobs fail again at once. */
async function failAgain({ sql }: Setup): Promise<void> {
  await sql.query(
    `with gone as (delete from ready returning *)
     insert into finished (job_id, state, reason, kind, queue, finished_at, run, failures, error)
     select job_id, 'dead', 'failed', kind, queue, now() + interval '10 ms', run + 1, 1, '{"name":"HttpError","message":"status 503"}'
     from gone`,
  )
}

/** Returns how many jobs were retried. */
async function retryInSteps({ mill }: Setup, by: string): Promise<number> {
  let applied = 0
  let cursor: string | null = null
  do {
    const step: ChangedStep = await mill.jobs.retry(BROKEN, { ...BRIEFLY, by, cursor })
    applied += step.applied
    cursor = step.next
  } while (cursor !== null)
  return applied
}

test(
  'a retry in steps retries each job once, although the jobs fail again and steps are repeated',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await insertDead(t, 2_200)
    const { jobs } = t.mill
    expect(await jobs.retry(BROKEN, { dryRun: true })).toEqual({
      matched: 1_100,
      applied: 0,
      next: null,
    })

    let cursor: string | null = null
    do {
      const step: ChangedStep = await jobs.retry(BROKEN, { ...BRIEFLY, cursor })
      await failAgain(t)
      // As if the response was lost. The first step has no cursor, so it cannot know what was retried.
      if (cursor !== null) await jobs.retry(BROKEN, { ...BRIEFLY, cursor })
      await failAgain(t)
      cursor = step.next
    } while (cursor !== null)

    const { rows } = await t.sql.query(
      `select count(*)::int as jobs, max(retries)::int as most from (
       select count(*) as retries from journal where outcome = 'redriven' group by job_id
     ) j`,
    )
    expect(rows).toEqual([{ jobs: 1_100, most: 1 }])
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test(
  'two people who retry the same jobs at once retry each of them once',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await using other = await setup({ schema: t.schema })
    await insertDead(t, 3_000)
    const [ada, bob] = await Promise.all([retryInSteps(t, 'ada'), retryInSteps(other, 'bob')])
    expect(ada + bob).toBe(1_500)
    const { rows } = await t.sql.query(
      `select count(*)::int as entries, count(distinct job_id)::int as jobs, count(*) filter (where decided_by = 'ada')::int as ada
     from journal where outcome = 'redriven'`,
    )
    expect(rows).toEqual([{ entries: 1_500, jobs: 1_500, ada }])
    await assertEachJobInOneTable(t.sql, t.schema)
  },
)

test(
  'an array of ids can be changed in steps, and jobs enqueued meanwhile are left out of a filter',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { mill } = t
    const enqueued = await mill.enqueueMany(
      visit,
      Array.from({ length: 1_200 }, () => undefined),
    )
    const ids = enqueued.map(({ id }) => id).toReversed()
    const first = await mill.jobs.reschedule(ids, { delay: '1h' }, BRIEFLY)
    expect(first).toMatchObject({ matched: 500, applied: 500, next: expect.any(String) })
    const rest = await mill.jobs.reschedule(ids, { delay: '1h' }, { cursor: first.next })
    expect(rest).toEqual({ matched: 700, applied: 700, next: null })

    const firstStep = await mill.jobs.cancel({ kind: 'visit' }, BRIEFLY)
    await t.sql.query(`select pg_sleep(0.005)`)
    const { id } = await mill.enqueue(visit)
    expect(await mill.jobs.cancel({ kind: 'visit' }, { cursor: firstStep.next })).toMatchObject({
      applied: 700,
    })
    expect(await mill.jobs.get(id)).toMatchObject({ state: 'pending' })
  },
)

test('the journal says who retried and rescheduled a job, and why', async () => {
  await using t = await setup()
  const id = await insertFinished(t.sql, { state: 'dead', run: 1 })
  await t.mill.jobs.retry(id, { by: 'ada', why: 'the card works again' })
  await t.mill.jobs.reschedule(id, { delay: '1h' }, { by: 'bob', why: 'not before noon' })
  const journal = await collect(t.mill.jobs.journal(id))
  expect(journal.slice(-3)).toMatchObject([
    { outcome: 'dead' },
    { outcome: 'redriven', by: 'ada', why: 'the card works again' },
    { outcome: 'rescheduled', by: 'bob', why: 'not before noon' },
  ])
})

test.each<[which: string | JobFilter, options: object]>([
  ['01ARZ3NDEKTSV4RRFFQ69G5FAV', { cursor: 'x' }],
  [{ kind: 'a' }, { cursor: Buffer.from('01ARZ3NDEKTSV4RRFFQ69G5FAV').toString('base64url') }],
  [{ kind: 'a' }, { cursor: 7 }],
  [{ kind: 'a' }, { within: 0 }],
  [{ kind: 'a' }, { why: 7 }],
])('a step with invalid options is rejected: %j, %j', async (which, options) => {
  await using t = await setup()
  const retried = t.mill.jobs.retry(which, options satisfies StepOptions)
  await expect(retried).rejects.toThrow(InvalidOptionError)
})
