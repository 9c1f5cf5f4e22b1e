import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob } from '../../../src/index.ts'
import type { JobKind, Run } from '../../../src/index.ts'
import { crashTest } from '../../../src/testing/index.ts'
import type { CrashMill, CrashTestOptions } from '../../../src/testing/index.ts'
import { slowUnless } from '../../support/tags.ts'
import { useCrashServer } from './server.ts'

interface Db {
  query(text: string): Promise<{ rows: unknown[] }>
}
type Handler = (run: Run, mill: CrashMill) => Promise<unknown>

const SLOW = { tags: ['slow'] }
const server = useCrashServer()
const retry = { backoff: { type: 'fixed', base: '1h' } } as const
const book = defineJob('book', { retry })

const RESET = `
create table if not exists payments (is_due bool);
create table if not exists bookings (payment int unique);
delete from payments; delete from bookings; insert into payments values (true)`

async function bookIfDue(db: Db, { lock = '', payment = 'null' } = {}): Promise<void> {
  if ((await db.query(`select from payments where is_due ${lock}`)).rows.length === 0) return
  await db.query(`insert into bookings values (${payment})`)
  await db.query('update payments set is_due = false')
}

function check(
  handler: Handler,
  { jobs = 2, kind = book, ...options }: CrashTestOptions & { jobs?: number; kind?: JobKind } = {},
) {
  async function scenario(mill: CrashMill): Promise<void> {
    await mill.query(RESET)
    const ids: string[] = []
    while (ids.length < jobs) ids.push((await mill.enqueue(kind, undefined)).id)
    const runs = await mill.drain(
      defineHandlers().handle(kind, async (_, run) => void (await handler(run, mill))),
    )
    expect((await mill.query('table bookings')).rows).toHaveLength(1)
    expect(runs.map(({ outcome }) => outcome)).toEqual(ids.map(() => 'completed'))
  }
  return crashTest(scenario, {
    database: server.database,
    faults: ['race'],
    timeout: '1m',
    ...options,
  })
}

const unguarded: Handler = (run) => run.transaction(server.pool, (tx) => bookIfDue(tx))

const locked: Handler = (_, mill) =>
  mill.withLock('payment', { ttl: '30s' }, () => bookIfDue(server.pool))

async function twoFailingJobs(mill: CrashMill): Promise<void> {
  await mill.enqueueMany(book, [undefined, undefined])
  let calls = 0
  await mill.drain(
    defineHandlers().handle(book, () => {
      calls += 1
      throw new Error('503')
    }),
  )
  expect(calls).toBe(2)
}

describe('race', () => {
  test('a failure shows the statements of both jobs in order, and `only` repeats it', async () => {
    const failure = await check(unguarded).catch((error) => error)
    expect(failure).toMatchObject({ reason: 'assertion', caseId: 'race:book/write/1' })
    expect(failure.message.toLowerCase()).toContain(`
job 1 'book', run 1:
  begin
  select from payments where is_due
  -- race at insert into bookings
job 2 'book', run 1:
  begin
  select from payments where is_due
  insert into bookings values (null)
  update payments set is_due = false
  run.transaction is ready to commit
  commit
job 1 'book', run 1, continues:
  insert into bookings values (null)`)
    const repeated = check(unguarded, { faults: undefined, only: failure.caseId })
    await expect(repeated).rejects.toThrow(failure.message)
  })

  test.for<[string, Handler]>([
    ["on the worker's connection", (run) => run.transaction((tx) => bookIfDue(tx))],
    ['in a step', (run) => run.step('book', () => bookIfDue(server.pool))],
    ['through mill.query', (_, mill) => bookIfDue(mill)],
  ])('a check before a write fails %s', SLOW, async ([, handler]) => {
    await expect(check(handler)).rejects.toMatchObject({ caseId: 'race:book/write/1' })
  })

  for (const [cure, options] of [
    ['a row lock', { lock: 'for update' }],
    ['a unique constraint', { payment: '1' }],
  ] as const)
    test(`${cure} passes`, slowUnless(cure === 'a row lock'), async () => {
      const report = await check((run) =>
        run.transaction(server.pool, (tx) => bookIfDue(tx, options)),
      )
      expect(report.races).toBeGreaterThan(3)
      expect(server.warnings).toEqual([])
    })

  test('a limit keeps the rival waiting', SLOW, async () => {
    const kind = defineJob('book', { queue: 'books', limits: { concurrency: 1 } })
    const report = await check(() => bookIfDue(server.pool), {
      kind,
      allow: ['race-without-rival'],
    })
    expect(report.races).toBe(0)
    expect(server.warnings).toEqual([])
  })

  test('a group with a concurrency of 1 passes', SLOW, async () => {
    const limits = { perGroup: { concurrency: 1 } }
    const kind = defineJob('book', { queue: 'books', group: () => 'seat', limits })
    const result = check(() => bookIfDue(server.pool), { kind, allow: ['race-without-rival'] })
    await expect(result).resolves.toMatchObject({ races: 0 })
  })

  test('a rival waits for a lock of the held run', SLOW, async () => {
    expect(await check(locked, { only: 'race:book/write/1' })).toMatchObject({ races: 1 })
  })

  test('a failure that also happens without the race keeps its backoff', SLOW, async () => {
    const options = { database: server.database, timeout: '1m' } as const
    expect(await crashTest(twoFailingJobs, { ...options, faults: ['race'] })).toMatchObject({
      races: 1,
    })
  })

  test('a lone job gets no duplicate, and a warning says so', async () => {
    const report = await check(unguarded, { jobs: 1, only: 'race:book/write/1' })
    expect(report.races).toBe(0)
    expect(server.warnings).toEqual([
      expect.stringContaining('No case of the fault race had a rival'),
    ])
  })
})

describe('sql-error', () => {
  const options = { jobs: 1, faults: ['sql-error'] } as const

  test('a handler that swallows a failed write fails', async () => {
    const codes: string[] = []
    const failure = check(
      () => bookIfDue(server.pool).catch(({ code }) => codes.push(code)),
      options,
    )
    await expect(failure).rejects.toThrow('an sql-error at insert into bookings')
    expect(codes).toEqual(['57014'])
  })

  test.for(['a library', 'the worker'])(
    'the server aborts a transaction of %s, and the retry passes',
    SLOW,
    async (owner) => {
      const states: string[] = []
      async function work(tx: Db): Promise<void> {
        try {
          await bookIfDue(tx)
        } finally {
          await tx.query('select').catch(({ sqlstate, code }) => states.push(sqlstate ?? code))
        }
      }
      const report = await check(
        (run) =>
          owner === 'a library'
            ? run.transaction(server.pool, (tx) => work(tx))
            : run.transaction(work),
        options,
      )
      expect(report).toEqual({ cases: 2, skippedPoints: 0 })
      expect(states).toEqual(['25P02', '25P02'])
    },
  )
})

test.each([
  { faults: ['race'] },
  { faults: ['sql-error'] },
  { only: 'race:book/write/1' },
] as const)('%o needs a database', async (options) => {
  await expect(check(unguarded, { ...options, database: undefined })).rejects.toThrow(
    'crashDatabase(url)',
  )
})
