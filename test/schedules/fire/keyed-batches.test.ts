import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const sync = defineJob('sync', { input: typed<number>(), dedup: (n) => `tenant ${n % 15}` })

test('schedules with dedup keys are fired together, once each, and know their jobs', async () => {
  await using t = await manualSetup()
  const { mill, clock, sql } = t
  for (let n = 0; n < 30; n += 1)
    await mill.schedule(`sync-${n}`, { every: '1h', kind: sync, input: n })
  clock.advance(3_600_000)
  using sent = watchStatements(t.schema)

  // They have no handler for the kind, so its jobs stay.
  await Promise.all(
    [1, 2].map(() =>
      mill
        .worker()
        .handle(defineJob('other'), () => undefined)
        .start(),
    ),
  )
  await until(
    async () =>
      (await sql.query('select from schedules where last_job_id is not null')).rowCount === 30,
  )

  const { rows } = await sql.query(
    `select count(distinct s.schedule)::int as schedules, count(*)::int as fires, count(distinct s.last_job_id)::int as jobs
     from schedules s
     join (select schedule, boundary, id from jobs union all select schedule, boundary, job_id from journal) f
       on (f.schedule, f.boundary, f.id) = (s.schedule, s.last_fire_at, s.last_job_id)
     where f.boundary = $1`,
    [new Date(NOON + 3_600_000)],
  )
  expect(rows).toEqual([{ schedules: 30, fires: 30, jobs: 15 }])
  expect(sent.count('mark_fires')).toBe(1)
})
