import { Client } from 'pg'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { Paused, Run } from '../../../src/index.ts'
import { failingDatabase } from '../../support/failing-database.ts'
import type { FailingDatabase } from '../../support/failing-database.ts'
import { gate } from '../../support/gate.ts'
import { until } from '../../support/until.ts'

const mailing = defineJob('mailing', {
  input: typed<string>(),
  lease: '6s',
  carry: { page: 0 },
  retry: { failures: 2, backoff: { type: 'fixed', base: '1s' } },
})

type Work = (signal?: AbortSignal) => Promise<void>
type Program = (run: Run<typeof mailing>, work: Work) => Promise<Paused | void>

const returns: Program = (run, work) => work(run.signal)

// In the first run, `work` resolves after the outage, without its effect if it got the signal.
const DISCARDED: Record<string, Program> = {
  result: returns,
  async pause(run, work) {
    if (run.carry.page === 1) return undefined
    await work(run.signal)
    run.carry.page = 1
    return run.pause({ for: 1 })
  },
  async checkpoint(run, work) {
    if (run.carry.page === 0) await work(run.signal)
    run.carry.page = 1
    await run.checkpoint()
  },
  async transaction(run, work) {
    await work(run.signal)
    await run.transaction(async () => {})
  },
  async 'caught transaction'(run, work) {
    await work(run.signal)
    await run.transaction(async () => {}).catch(() => {})
  },
  step: (run, work) => run.step('send', () => work(run.signal)),
}

const KEPT: Record<string, Program> = {
  'unread signal': (_, work) => work(),
  'step with one attempt': (run, work) =>
    run.step('send', () => work(run.signal), { retry: { failures: 1 } }),
  expired: returns,
  cancelled: returns,
}

async function pass(db: FailingDatabase, seconds: number): Promise<void> {
  for (let second = 0; second < seconds; second += 1) await db.pass(1).then(db.idle)
}

function untilFinished(db: FailingDatabase): Promise<unknown> {
  return until(async () => {
    await pass(db, 1)
    return (await db.admin.mill.jobs.count({ state: ['pending', 'running'] })).value === 0
  })
}

test('a result that follows an expired lease counts only if no run can follow, or the signal was not read', async () => {
  await using db = await failingDatabase()
  using during = gate()
  using after = gate()
  const programs = { ...DISCARDED, ...KEPT }
  const sent: string[] = []
  await db.mill
    .worker({ concurrency: 20 })
    .handle(mailing, (name, run) => {
      return programs[name]?.(run, async (signal) => {
        if (run.number === 1) await (name === 'expired' ? during : after).enter(name)
        if (signal?.aborted !== true) sent.push(name)
      })
    })
    .start()
  const ids = new Map<string, string>()
  for (const name of Object.keys(programs)) {
    const options = name === 'expired' ? ({ expires: '15s' } as const) : {}
    ids.set(name, (await db.mill.enqueue(mailing, name, options)).id)
  }
  await until(() => during.now + after.now === ids.size)
  await db.fail('read-only')
  await pass(db, 8)
  // This one returns while it could still run again.
  during.open()
  await pass(db, 8)
  await db.admin.mill.jobs.cancel(ids.get('cancelled') ?? '')
  await db.repair()
  after.open()
  await untilFinished(db)

  for (const [name, id] of ids) {
    const job = await db.admin.mill.jobs.get(id)
    const isWarned = db.warnings.some(
      (each) => each['code'] === 'return-after-abort' && each['id'] === id,
    )
    const isDiscarded = name in DISCARDED
    expect.soft({ ...job, isWarned, isSent: sent.includes(name) }, name).toMatchObject({
      state: 'completed',
      failures: 0,
      run: name === 'pause' ? 3 : isDiscarded ? 2 : 1,
      isSent: isDiscarded || name === 'unread signal',
      isWarned: !isDiscarded && name !== 'unread signal',
    })
  }
})

test.each([
  ['the last transaction', (run, fn) => run.transaction(fn)],
  ['a transaction step', (run, fn) => run.transaction('import', fn)],
] satisfies [string, (run: Run<typeof mailing>, fn: () => Promise<void>) => Promise<void>][])(
  '%s rolls back if the lease expires while its function runs',
  { tags: ['slow'] },
  async (_, transact) => {
    await using db = await failingDatabase()
    using inside = gate()
    const aborts: boolean[] = []
    await db.mill
      .worker()
      .handle(mailing, (_name, run) =>
        transact(run, async () => {
          const { signal } = run
          if (run.number === 1) await inside.enter('import')
          aborts.push(signal.aborted)
        }),
      )
      .start()
    const { id } = await db.mill.enqueue(mailing, 'import', { lease: '20s' })
    await until(() => inside.now === 1)
    // Renewals skip a locked lease.
    const locker = new Client(db.admin.url)
    await locker.connect()
    await locker.query(`begin; select from ${db.admin.schema}.leases for no key update`)
    await pass(db, 21)
    await locker.end()
    inside.open()
    await untilFinished(db)
    expect(aborts).toEqual([true, false])
    expect(await db.admin.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 2 })
  },
)

test('a handler that blocks its renewals in every run ends after its last attempt', async () => {
  await using db = await failingDatabase()
  await db.mill
    .worker()
    .handle(mailing, (_name, { signal }) => {
      for (let block = 0; block < 3 && !signal.aborted; block += 1) db.clock.leap(7_000)
    })
    .start()
  const { id } = await db.mill.enqueue(mailing, 'compute')
  await untilFinished(db)
  expect(await db.admin.mill.jobs.get(id)).toMatchObject({ state: 'completed', run: 2 })
})
