import { expect, onTestFinished, test } from 'vitest'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { createPhaseShift, withPhase } from '../../src/core/time/timer-phase.ts'
import { defineJob, defineStream, typed } from '../../src/index.ts'
import { insertLease } from '../support/leases.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { setupFleet } from './setup.ts'
import { task } from './worker-setup.ts'

/** A member with an idle worker. `mill` is another client, which does not announce its jobs. */
async function idleMember() {
  const t = await manualSetup({ wake: 'poll' })
  onTestFinished(t.close)
  const statements = watchStatements(t.schema)
  onTestFinished(statements[Symbol.dispose])
  const fleet = await setupFleet(
    { members: { acme: { database: t.url, schema: t.schema } } },
    t.clock,
  )
  await fleet
    .worker()
    .handle(task, () => undefined)
    .start()
  // The second is sent when the member starts to listen.
  await until(() => statements.count('any_rerun') >= 2 && statements.count('trim_journal') > 0)
  await statements.quiet(20)
  return {
    ...t,
    statements,
    rows: async (text: string) => (await t.sql.query(text)).rows,
    async passMinutes(minutes: number) {
      for (let step = 0; step < 2 * minutes; step += 1) {
        t.clock.advance(30_000)
        await statements.quiet(20)
      }
    },
  }
}

test('an idle member sends no large statement, and still samples its backlog each minute', async () => {
  const { statements, passMinutes, rows } = await idleMember()
  await passMinutes(5)
  const large = [
    'lapsed_leases',
    'release_reruns',
    'wake_jobs',
    'check_suspensions',
    'prune_jobs',
    'expired_jobs',
    'sum_rollups',
    'sample_backlog',
    'waiting_streams',
  ]
  expect(large.filter((name) => statements.count(name) > 0)).toEqual([])
  expect(statements.count('queues_and_workers')).toBe(1)
  expect(
    await rows(
      'select count(*)::int, max(due) from time_series group by every_ms order by every_ms',
    ),
  ).toEqual([6, 2, 1, 1, 1, 1].map((count) => ({ count, max: 0 })))
})

test('an idle member finds unannounced work at the usual intervals', async () => {
  const { mill, sql, statements, passMinutes, rows } = await idleMember()
  await passMinutes(2)
  const other = defineJob('other')
  await insertLease(sql, { kind: 'lost', endsAt: NOON + 125_000 })
  await mill.enqueue(other, undefined, { expires: '1s' })
  await mill.publish(defineStream('orders', { data: typed<number>() }), 1)
  const { id } = await mill.enqueue(other)
  await passMinutes(0.5)
  expect(await rows('select from leases')).toEqual([])
  await until(async () => (await rows('select from rollups')).length > 0)
  await passMinutes(0.5)
  expect(await rows('select reason from finished')).toEqual([{ reason: 'expired' }])
  // `quiet` does not see a lane that is still connecting.
  await until(async () => (await rows('select from events')).length === 1)
  await statements.quiet(20)
  expect(await rows('select from time_series where due > 0')).not.toEqual([])
  expect(statements.count('queues_and_workers')).toBe(2)

  await sql.query(`
    update finished set prune_at = finished_at;
    update ready set reason = 'rerun', dedup_key = 'k', sibling = '', due_at = 'infinity' where job_id = '${id}';
    insert into signals (job_id, name, sent_at, is_of_child, is_new) values ('${id}', '', '2025-01-01', true, true);
    insert into suspensions (job_id, run, kind, worker, check_at) values ('${id}', 1, 'task', 'gone', '-infinity')`)
  await passMinutes(3)
  for (const done of ['finished', `ready where reason = 'rerun'`, 'signals', 'suspensions'])
    expect(await rows(`select * from ${done}`)).toEqual([])
  expect(await rows('select from rollup_minutes')).not.toEqual([])
})

test('a member still expires jobs if its poll for cleanup fails', { tags: ['slow'] }, async () => {
  const { mill, sql, passMinutes, rows } = await idleMember()
  await mill.enqueue(defineJob('other'), undefined, { expires: '1s' })
  await sql.query('alter table time_series rename to missing')
  await passMinutes(1)
  await sql.query('alter table missing rename to time_series')
  expect(await rows('select reason from finished')).toEqual([{ reason: 'expired' }])
})

test.each([30_000, 60_000])('members that were woken together spread again within %i ms', (ms) => {
  const clock = createManualClock(0)
  const shifts = Array.from({ length: 10 }, (_, number) =>
    createPhaseShift(withPhase(clock, number)),
  )
  for (const shift of shifts) shift(ms)
  clock.advance(123_456)
  const pauses = shifts.map((shift) => shift(ms))
  expect(new Set(pauses.map((pause) => Math.floor(pause / 1_000))).size).toBe(10)
  expect(pauses.filter((pause) => pause <= 0 || pause > ms)).toEqual([])
})
