import { expect, test } from 'vitest'
import { defineJob, errorKey, GiveUp, InvalidOptionError, typed } from '../../../src/index.ts'
import type { DeadFilter, DeadListOptions, FailuresOptions } from '../../../src/index.ts'
import { idPrefixAt } from '../../../src/core/id.ts'
import { collect } from '../../support/collect.ts'
import { insertFinished } from '../../support/finished.ts'
import { manualSetup, NOON, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'

const charge = defineJob('charge', {
  input: typed<{ order: number; gaveUp: boolean }>(),
  retry: { failures: 2, backoff: { type: 'fixed', base: '1h' } },
})

test('failed runs are grouped by kind and error, and the dead jobs of a group are retried as one', async () => {
  await using t = await setup()
  const worker = t.mill.worker().handle(charge, ({ order, gaveUp }) => {
    if (gaveUp) throw new GiveUp(`card ${order} expired`)
    throw new TypeError(`order ${order} has no card\nsee above`)
  })
  await worker.start()
  await t.mill.enqueueMany(
    charge,
    [1, 22, 333].map((order) => ({ order, gaveUp: false })),
  )
  await t.mill.enqueueMany(
    charge,
    [4, 55].map((order) => ({ order, gaveUp: true })),
  )
  await until(async () => (await t.mill.jobs.failures()).groups[0]?.retrying === 3)
  const dead = { state: 'dead', kind: charge } as const
  await until(async () => (await collect(t.mill.jobs.list(dead))).length === 2)
  await worker.stop()

  const { groups, isComplete, from, until: readUntil } = await t.mill.jobs.failures()
  expect({ isComplete, until: readUntil }).toEqual({ isComplete: true, until: from })
  expect(groups).toMatchObject([
    {
      kind: 'charge',
      error: { name: 'TypeError', message: 'order # has no card' },
      runs: 3,
      dead: 0,
      retrying: 3,
      frame: expect.stringContaining('failures.test.ts'),
      trend: [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 3],
    },
    { error: { name: 'GiveUp', message: 'card # expired' }, runs: 2, dead: 2, retrying: 0 },
  ])
  const error = groups[1]?.error
  expect(await t.mill.jobs.retry({ ...dead, error: groups[0]?.error })).toMatchObject({
    matched: 0,
  })
  expect(await t.mill.jobs.retry({ ...dead, error })).toMatchObject({ matched: 2, applied: 2 })
  // Their failed runs are in the journal from then on.
  const after = (await t.mill.jobs.failures({ kind: charge })).groups
  expect(after[1]).toMatchObject({ error, runs: 2, dead: 0, retrying: 0 })
})

async function insertError(t: Setup, id: string, error: object | null): Promise<void> {
  await t.sql.query('update finished set error = $2 where job_id = $1', [id, error])
}

test('lost runs and jobs that expired have their own error names', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const created = []
  for (const run of [1, 2, 3]) created.push(await insertFinished(t.sql, { state: 'dead', run }))
  await t.sql.query('delete from journal')
  const [lost = '', expired = '', silent = ''] = created
  const text = `run 3 of job ${lost} did not end: its worker was lost`
  await insertError(t, lost, { name: 'LeaseLostError', message: text })
  await insertError(t, expired, null)
  await insertError(t, silent, null)
  await t.sql.query(`update finished set reason = 'expired' where job_id = $1`, [expired])
  await t.sql.query(
    `insert into journal (job_id, at, run, failures, outcome, worker) values ($1, to_timestamp($2::float8 / 1000), 1, 0, 'stale-recovered', 'w')`,
    [lost, NOON],
  )
  t.clock.advance(1_000)
  const { groups } = await t.mill.jobs.failures()
  expect(groups.map(({ error, runs, dead }) => [error.name, error.message, runs, dead])).toEqual([
    ['LeaseLostError', 'the worker was lost, or could not renew the lease', 2, 1],
    ['Error', 'nothing was recorded', 1, 1],
    ['Expired', 'the job did not start in time', 0, 1],
  ])
  for (const { error } of groups) {
    expect(await collect(t.mill.jobs.dead({ error }))).toHaveLength(1)
    expect(await collect(t.mill.jobs.list({ error }))).toHaveLength(1)
  }
})

test(
  'failures are found behind any number of pauses, and the newest ones are read',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const id = await insertFinished(t.sql, { state: 'dead', run: 2 })
    const insert = (outcome: string, count: number): Promise<unknown> =>
      t.sql.query(
        `insert into journal (job_id, at, run, failures, outcome, worker)
       select $1, to_timestamp($2::float8 / 1000) + i * interval '1 ms', 1, 1, $3, 'w'
       from generate_series(1, $4::int) i`,
        [id, NOON, outcome, count],
      )
    await insert('paused', 6_000)
    t.clock.advance(60_000)
    const all = await t.mill.jobs.failures()
    expect(all.isComplete).toBe(true)
    expect(all.groups).toMatchObject([
      { runs: 1, dead: 1 },
      { runs: 1, dead: 0 },
    ])

    await insert('retried', 5_100)
    const newest = await t.mill.jobs.failures()
    expect(newest).toMatchObject({ isComplete: false, until: new Date(NOON + 101) })
    expect(newest.groups).toMatchObject([{ runs: 5_000, dead: 0 }])
  },
)

test(
  'dead jobs are listed by the time of their death, also those of one moment, and by error',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const created: string[] = []
    for (let n = 0; n < 7; n += 1)
      created.push(await insertFinished(t.sql, { state: 'dead', run: 1 }))
    await insertFinished(t.sql, { state: 'cancelled', run: 1 })
    const [oldest = '', newest = ''] = created
    await t.sql.query(
      `update finished set finished_at = finished_at - interval '1 day' where job_id = $1`,
      [oldest],
    )
    await t.sql.query(
      `update finished set finished_at = finished_at + interval '1.000001 s' where job_id = $1`,
      [newest],
    )
    const expected = [newest, ...created.slice(2).toReversed(), oldest]
    expect((await collect(t.mill.jobs.dead())).map(({ id }) => id)).toEqual(expected)

    const pages: string[] = []
    let cursor: string | undefined
    let looked = 0
    do {
      const page = await t.mill.jobs.dead({}, { limit: 2, cursor }).page()
      pages.push(...page.items.map(({ id }) => id))
      looked += page.looked.count
      cursor = page.next ?? undefined
      expect(page.looked.ended).toBe(page.next === null)
    } while (cursor !== undefined)
    expect(pages).toEqual(expected)
    expect(looked).toBe(7)

    const error = { name: 'HttpError', message: 'status 503', code: '7', stack: 'x' }
    await insertError(t, oldest, error)
    const found = await t.mill.jobs.dead({ error }, { limit: 1 }).page()
    expect(found).toMatchObject({
      items: [
        {
          id: oldest,
          state: 'dead',
          error: { name: 'HttpError', message: 'status 503', code: '7' },
        },
      ],
      next: null,
      looked: { count: 7, until: new Date(NOON - 86_400_000), ended: true },
    })
    expect(Object.keys(found.items[0] ?? {})).not.toContain('input')
    expect(await collect(t.mill.jobs.dead({ error: errorKey(error), kind: 'missing' }))).toEqual([])
    expect(await collect(t.mill.jobs.dead({}, { limit: 0 }))).toEqual([])
  },
)

test.each<[filter: object, options: object, failures: object]>([
  [{ state: 'dead' }, { order: 'oldest' }, { since: '1h' }],
  [
    { error: 'TypeError' },
    { cursor: Buffer.from(idPrefixAt(NOON)).toString('base64url') },
    { last: 0 },
  ],
  [{ error: { name: 'TypeError' } }, { within: 'soon' }, { kind: 7 }],
  [{ queue: 7 }, { cursor: null }, { kind: 'charge\u0000' }],
])(
  'invalid arguments are rejected: %j, %j, %j',
  { tags: ['slow'] },
  async (filter, options, failures) => {
    await using t = await manualSetup()
    const { jobs } = t.mill
    expect(() => jobs.dead(filter satisfies DeadFilter)).toThrow(InvalidOptionError)
    expect(() => jobs.dead({}, options satisfies DeadListOptions)).toThrow(InvalidOptionError)
    await expect(jobs.failures(failures satisfies FailuresOptions)).rejects.toThrow(
      InvalidOptionError,
    )
  },
)
