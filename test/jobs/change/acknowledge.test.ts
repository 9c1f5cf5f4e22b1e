import { defineJob, GiveUp, typed } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../../support/collect.ts'
import { manualSetup, NOON, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const charge = defineJob('charge', { input: typed<number>() })
const mail = defineJob('mail', { input: typed<number>() })

async function failDueJobs({ mill }: Pick<Setup, 'mill'>): Promise<void> {
  const jobs = await mill.claim({ kinds: [charge, mail], limit: 500 })
  await Promise.all(jobs.map((job) => job.retry({ error: new GiveUp('declined') })))
  if (jobs.length > 0) await failDueJobs({ mill })
}

const auditOf = ({ mill }: Setup) => collect(mill.decisions.list({ what: 'acknowledge-jobs' }))

test('an acknowledgement belongs to one death, and is audited once', async () => {
  await using t = await manualSetup()
  const { jobs, decisions } = t.mill
  const { id } = await t.mill.enqueue(charge, 1)
  expect(await jobs.acknowledge(id)).toEqual({ matched: 1, applied: 0, next: null })
  await failDueJobs(t)
  const [job, journal] = [await jobs.get(id), await collect(jobs.journal(id))]
  const acknowledged = { at: new Date(NOON), by: 'ada', why: 'refunded' }

  expect(await jobs.acknowledge(id, { dryRun: true })).toMatchObject({ matched: 1, applied: 0 })
  expect(await jobs.acknowledge(id, { by: 'ada', why: 'refunded' })).toMatchObject({ applied: 1 })
  expect(await jobs.acknowledge(id, { by: 'bob' })).toMatchObject({ matched: 1, applied: 0 })
  expect(await jobs.get(id)).toEqual({ ...job, acknowledged })
  const entry = { ...acknowledged, what: 'acknowledge-jobs', name: 'charge', jobId: id, count: 1 }
  expect(await collect(decisions.list({ what: 'all' }))).toEqual([entry])
  expect(await collect(decisions.list())).toEqual([])
  expect(await collect(jobs.journal(id))).toEqual(journal)

  await jobs.retry(id)
  await failDueJobs(t)
  expect(await jobs.get(id)).not.toHaveProperty('acknowledged')
  expect(await jobs.acknowledge(id)).toMatchObject({ applied: 1 })
})

test(
  'a filter acknowledges only its dead jobs, and its steps share an audit entry',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(charge, [1, 2, 3])
    await t.mill.enqueue(mail, 1)
    await t.mill.jobs.cancel((await t.mill.enqueue(charge, 4)).id)
    await failDueJobs(t)
    const { next } = await t.mill.jobs.acknowledge({ kind: charge }, { limit: 2 })
    await t.mill.jobs.acknowledge({ kind: charge }, { cursor: next })
    const dead = await collect(t.mill.jobs.dead())
    expect(dead.filter((job) => !job.acknowledged)).toMatchObject([{ kind: 'mail' }])
    expect(await auditOf(t)).toMatchObject([{ name: 'charge', jobId: null, count: 3 }])
    await expect(t.mill.jobs.acknowledge({})).rejects.toThrow('matches every job')
    await expect(t.mill.jobs.acknowledge({ state: 'dead', kind: undefined })).rejects.toThrow(
      'pass a value',
    )
  },
)

test('a job that dies during the call is left out', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(
    charge,
    Array.from({ length: 500 }, (_, index) => index),
  )
  await t.mill.enqueue(mail, 1)
  const { id } = await t.mill.enqueue(mail, 2)
  await failDueJobs(t)
  await t.sql.query(`update finished set finished_at = finished_at + '1s' where job_id = $1`, [id])
  expect(await t.mill.jobs.acknowledge({ state: 'dead' })).toMatchObject({ applied: 501 })
  expect(await t.mill.jobs.get(id)).not.toHaveProperty('acknowledged')
  expect(await auditOf(t)).toMatchObject([{ name: 'jobs', count: 501 }])
})

test(
  'a locked job delays no other, and keeps the acknowledgement that commits first',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const ids = (await t.mill.enqueueMany(charge, [1, 2])).map(({ id }) => id)
    await failDueJobs(t)
    await t.sql.query('begin')
    await t.sql.query('update finished set acknowledged_at = now() where job_id = $1', [ids[0]])
    const result = t.mill.jobs.acknowledge(ids)
    await until(async () => (await auditOf(t)).length === 1)
    await t.sql.query('commit')
    expect(await result).toMatchObject({ matched: 2, applied: 1 })
    expect(await auditOf(t)).toMatchObject([{ count: 1 }])
  },
)
