import { assert, expect, test } from 'vitest'
import { defineJob, GiveUp, typed } from '../../../src/index.ts'
import { failingDatabase } from '../../support/failing-database.ts'
import { gate } from '../../support/gate.ts'
import { manualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import type { Case } from './programs.ts'
import { summaryOf } from './properties.ts'
import { runTrial } from './trial.ts'
import type { Outage, Result } from './trial.ts'

// The properties in handlers.test.ts allow a job to repeat or be lost. These jobs must do better: see ADR 73.

type Guard = readonly [Case['write'], Case['reaction'], Case['limits'], Partial<Result>]

const ONCE = { state: 'completed', sent: ['first', 'last'] }
const PAID_ONCE = { state: 'completed', sent: ['first'], bookings: 1 }

async function assertResults(outage: Outage, guards: Record<string, Guard>) {
  const rows = Object.entries(guards)
  const cases = rows.map(([, [write, reaction, limits]]) => ({ write, reaction, limits }))
  const trial = await runTrial(cases, outage)
  for (const [index, [title, guard]] of rows.entries()) {
    const result = trial.results[index]
    assert(result)
    expect.soft(result, `${title}\n${summaryOf(result)}`).toMatchObject(guard[3])
  }
  return trial
}

test('an outage that outlasts the lease repeats no finished work, and records no half step', async () => {
  const { results, warnings } = await assertResults(
    { state: 'read-only', exceeds: 'lease', workers: 'alone' },
    {
      'a result that follows the abort counts at most once': [
        'lease renewal',
        'finishes',
        'at most once',
        ONCE,
      ],
      'also with one failure': ['lease renewal', 'finishes', 'one failure', ONCE],
      'otherwise the job runs again': [
        'lease renewal',
        'returns half',
        'default',
        { state: 'completed', sent: ['first', 'first', 'last'] },
      ],
      'also in a batch': [
        'outcome of a batch',
        'returns half',
        'default',
        { state: 'completed', sent: ['first', 'first', 'last'] },
      ],
      'an outcome that precedes the abort counts': [
        'outcome',
        'finishes',
        'default',
        { state: 'completed', sent: ['first'] },
      ],
      'a failed checkpoint keeps its carry': [
        'checkpoint',
        'throws',
        'one failure with crashes',
        ONCE,
      ],
      'also if it is a failure': ['checkpoint', 'throws', 'failures with one crash', ONCE],
      'half a step runs again': [
        'running step',
        'returns half',
        'default',
        { state: 'completed', sent: ['first', 'first', 'last'] },
      ],
      'an unwritten step does not use the last crash': [
        'step',
        'throws',
        'failures with one crash',
        { state: 'completed' },
      ],
      'nor the only failure': [
        'step',
        'throws',
        'one failure with crashes',
        { state: 'completed' },
      ],
      'a step with one attempt is not repeated': [
        'step with one attempt',
        'throws',
        'one failure with crashes',
        { sent: ['first'] },
      ],
      'nor does it fail uncalled': [
        'mark of a step',
        'throws',
        'default',
        { state: 'completed', sent: ['first'] },
      ],
      'a payment under a lock is recorded': ['transaction', 'throws', 'at most once', PAID_ONCE],
      'and with one failure': ['transaction', 'throws', 'one failure', PAID_ONCE],
    },
  )
  expect(warnings).toContainEqual(
    expect.objectContaining({ code: 'return-after-abort', id: results[0]?.id }),
  )
})

test('a lock that an outage has cost is no failure', async () => {
  const limits = 'one failure with crashes'
  const booked = { state: 'completed', bookings: 1, hasBegunWithoutLock: false }
  await assertResults(
    { state: 'down', exceeds: 'ttl', workers: 'alone' },
    {
      'of a transaction': ['transaction', 'throws', limits, booked],
      'of a transaction step': ['transaction step', 'throws', limits, booked],
      'of work that obeys its signal': ['lock renewal', 'throws', limits, { state: 'completed' }],
    },
  )
})

test('workers that cannot log in repeat no job', { tags: ['slow'] }, async () => {
  await assertResults(
    { state: 'logins rejected', exceeds: 'timeout', workers: 'beside another affected worker' },
    {
      'by default': ['transaction', 'throws', 'default', PAID_ONCE],
      'with two crashes': ['transaction', 'throws', 'two crashes', PAID_ONCE],
      'at most once': ['transaction', 'throws', 'at most once', PAID_ONCE],
    },
  )
})

const retry = { failures: 1, crashes: 3, backoff: { type: 'fixed', base: '1s' } } as const

test('a lock that is released while a transaction begins does not stop it', async () => {
  await using t = await manualSetup()
  const kind = defineJob('sync', { retry })
  await t.mill
    .worker()
    .handle(kind, async (_, run) => {
      const lock = await t.mill.lock('provider', { ttl: '30s' })
      await Promise.all([run.transaction(async () => {}), lock.release()])
    })
    .start()
  const { id } = await t.mill.enqueue(kind)
  await until(async () => (await t.sql.query('select from timeline where run = 1')).rowCount)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})

test('a lock that is meant to expire does not stop a transaction', async () => {
  await using t = await manualSetup()
  const kind = defineJob('throttled', { retry })
  await t.mill
    .worker()
    .handle(kind, async (_, run) => {
      await t.mill.lock('provider', { ttl: '1s', renew: false })
      const committed = run.transaction(async () => {})
      t.clock.advance(2_000)
      await committed
    })
    .start()
  const { id } = await t.mill.enqueue(kind)
  await until(async () => (await t.sql.query('select from timeline where run = 1')).rowCount)
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'completed' })
})

test('a lock whose renewal gets no response is no failure', { tags: ['slow'] }, async () => {
  await using db = await failingDatabase()
  using running = gate()
  const kind = defineJob('report', { lease: '1h', retry })
  await db.mill
    .worker()
    .handle(kind, () => db.mill.withLock('report', { ttl: '6s' }, () => running.enter('report')))
    .start()
  const { id } = await db.mill.enqueue(kind)
  await until(() => running.now === 1)
  await db.pass(2).then(db.idle)
  const renewals = db.sent('renew_locks')
  db.freeze('millrace renew')
  db.clock.advance(2_000)
  await until(() => db.sent('renew_locks') > renewals)
  db.clock.advance(4_000)
  running.open()
  await until(async () => (await db.admin.sql.query('select from timeline where run = 1')).rowCount)
  expect(await db.admin.mill.jobs.get(id)).toMatchObject({ state: 'pending', failures: 0 })
  await db.fail('down')
})

test.each([true, false])(
  'a lock with renew: %s that expires while the handler blocks is a failure',
  async (renew) => {
    await using t = await manualSetup()
    const kind = defineJob('slow', { retry })
    await t.mill
      .worker()
      .handle(kind, () =>
        t.mill.withLock('report', { ttl: '5s', renew }, () => t.clock.advance(6_000)),
      )
      .start()
    const { id } = await t.mill.enqueue(kind)
    await expect
      .poll(() => t.mill.jobs.get(id))
      .toMatchObject({ state: 'dead', error: { name: 'LockLostError' } })
  },
)

test("a checkpoint's error may be wrapped, but is final after GiveUp, isLastAttempt or a step's only attempt", async () => {
  await using db = await failingDatabase()
  using running = gate()
  const kind = defineJob('export', {
    input: typed<string>(),
    lease: '1h',
    retry,
    carry: { page: 0 },
  })
  await db.mill
    .worker({ concurrency: 4 })
    .handle(kind, async (how, run) => {
      async function save() {
        if (run.number > 1) return
        await running.enter(how)
        run.carry.page = 1
        await run.checkpoint()
      }
      if (how === 'step') return run.step('save', save, { retry: { failures: 1 } })
      return save().catch((cause) => {
        if (how === 'refunded' && run.isLastAttempt) throw cause
        throw new (how === 'wrapped' ? Error : GiveUp)('the export failed', { cause })
      })
    })
    .start()
  const ids: string[] = []
  for (const how of ['wrapped', 'given up', 'step', 'refunded'])
    ids.push((await db.mill.enqueue(kind, how)).id)
  await until(() => running.now === 4)
  await db.fail('read-only')
  running.open()
  await until(() => db.sent('save_carry') >= 4)
  for (let second = 0; second < 14; second += 1) await db.pass(1).then(db.idle)
  await db.repair()
  await until(async () => {
    await db.pass(1)
    return (await db.admin.mill.jobs.count({ state: ['pending', 'running'] })).value === 0
  })
  expect(await Promise.all(ids.map((id) => db.admin.mill.jobs.get(id)))).toMatchObject([
    { state: 'completed', failures: 0 },
    { state: 'dead' },
    { state: 'dead' },
    { state: 'dead' },
  ])
})
