import { expect, test } from 'vitest'
import { z } from 'zod'
import {
  defineJob,
  InvalidInputError,
  InvalidOptionError,
  JsonText,
  PayloadTooLargeError,
  typed,
  UnknownJobError,
} from '../../../src/index.ts'
import { createId } from '../../../src/core/id.ts'
import { collect } from '../../support/collect.ts'
import { assertEachJobInOneTable, countRows, setup } from '../../support/mill.ts'

const charge = defineJob('charge', {
  input: typed<{ cents: number }>(),
  queue: 'billing',
  priority: 'high',
  retry: { failures: 3 },
  lease: '2m',
  dedup: ({ cents }) => String(cents),
})

test('a copy has the stored options and dedup key, and names its original', async () => {
  await using t = await setup()
  const { mill } = t
  const { id } = await mill.enqueue(charge, { cents: 5 }, { expires: '2h', delay: '1h' })
  const copy = await mill.jobs.copy(id, { by: 'ada', why: 'the card works again' })
  expect(copy.id).not.toBe(id)
  expect(await mill.jobs.get(copy.id)).toMatchObject({
    kind: 'charge',
    queue: 'billing',
    priority: 2,
    failureLimit: 3,
    dedupKey: '5',
    input: { cents: 5 },
    waiting: 'due',
    expiresAt: null,
  })
  const { rows } = await t.sql.query('select lease_ms::int from ready where job_id = $1', [copy.id])
  expect(rows).toEqual([{ lease_ms: 120_000 }])
  expect(await collect(mill.jobs.journal(copy.id))).toMatchObject([
    { outcome: 'rescheduled', by: 'ada', why: 'the card works again', note: `copy of ${id}` },
  ])
  await assertEachJobInOneTable(t.sql, t.schema)
})

test('copies dead, running and rescheduled jobs, with another input if one is passed', async () => {
  await using t = await setup()
  const { mill } = t
  const { id } = await mill.enqueue(charge, { cents: 5 })
  await mill.jobs.reschedule(id, { priority: 7 })
  const [handle] = await mill.claim({ kinds: [charge], queues: ['billing'] })
  const ofRunning = await mill.jobs.copy(id, { input: { cents: 6 } })
  expect(await mill.jobs.get(ofRunning.id)).toMatchObject({ input: { cents: 6 }, priority: 7 })
  await handle?.fail(new Error('no'))
  const exact = new JsonText('{"cents":9007199254740993}')
  const ofDead = await mill.jobs.copy(id, { input: exact })
  expect((await mill.jobs.get(ofDead.id, { text: true }))?.input.text).toBe(exact.text)
  expect((await mill.jobs.get(id))?.state).toBe('dead')
})

test('the same id creates one copy, even from two sessions at once', async () => {
  await using t = await setup()
  await using other = await setup({ schema: t.schema })
  const { id } = await t.mill.enqueue(charge, { cents: 5 }, { delay: '1h' })
  const copy = createId(Date.now())
  const calls = Array.from({ length: 10 }, (_, call) =>
    (call % 2 === 0 ? t : other).mill.jobs.copy(id, { id: copy }),
  )
  expect(new Set((await Promise.all(calls)).map((enqueued) => enqueued.id))).toEqual(
    new Set([copy]),
  )
  expect(await countRows(t.sql, t.schema)).toMatchObject({ jobs: 2, ready: 2 })
  expect(await collect(t.mill.jobs.journal(copy))).toHaveLength(1)
})

test('rejects inputs that cannot be stored, and jobs that do not exist', async () => {
  await using t = await setup({ maxPayload: 1_000 })
  const { mill } = t
  const { id } = await mill.enqueue(charge, { cents: 5 })
  const long = 'x'.repeat(2_000)
  await expect(mill.jobs.copy(id, { input: long })).rejects.toThrow(PayloadTooLargeError)
  await expect(mill.jobs.copy(id, { input: 1n })).rejects.toThrow(InvalidInputError)
  await expect(mill.jobs.copy(id, { id: 'mine' })).rejects.toThrow(InvalidOptionError)
  await expect(mill.jobs.copy('nonsense')).rejects.toThrow(UnknownJobError)
  await expect(mill.jobs.copy(createId(Date.now()))).rejects.toThrow(UnknownJobError)
  expect((await countRows(t.sql, t.schema)).jobs).toBe(1)
})

test('the copy of a scheduled job belongs to no schedule', async () => {
  await using t = await setup()
  const { mill } = t
  await mill.schedule('nightly', { cron: '0 2 * * *', kind: charge, input: { cents: 1 } })
  const { id } = await mill.schedules.runNow('nightly')
  const copy = await mill.jobs.copy(id)
  expect((await mill.jobs.get(id))?.schedule?.name).toBe('nightly')
  expect((await mill.jobs.get(copy.id))?.schedule).toBeNull()
})

const report = defineJob('report', {
  input: z.object({ tenant: z.string().optional(), rows: z.number() }),
  group: ({ tenant }) => tenant,
  cost: ({ rows }) => rows,
  retry: ({ rows }) => ({ failures: rows }),
})

test('with its kind, a copy computes the options of the new input, and stays at most once', async () => {
  await using t = await setup()
  const options = { group: 'ada', timeout: '1m', retry: { failures: 1, crashes: 1 } } as const
  const { id } = await t.mill.enqueue(report, { tenant: 'ada', rows: 2 }, options)
  const copy = await t.mill.jobs.copy(id, { kind: report, input: { rows: 9 } })
  expect(copy).not.toHaveProperty('warnings')
  const { rows } = await t.sql.query('select queue, options from jobs where id = $1', [copy.id])
  expect(rows).toMatchObject([
    { queue: 'default', options: { cost: 9, timeoutMs: 60_000, failures: 1, crashes: 1 } },
  ])
  await expect(t.mill.jobs.copy(id, { kind: report, input: {} })).rejects.toThrow(InvalidInputError)
  await expect(t.mill.jobs.copy(id, { kind: charge })).rejects.toThrow('is of kind "report"')
})

test('a copy with a new input warns about the old group, even of an unpublished kind', async () => {
  await using t = await setup()
  const { jobs } = t.mill
  const { id } = await t.mill.enqueue(report, { tenant: 'ada', rows: 1 })
  const input = { tenant: 'bob', rows: 1 }
  expect((await jobs.copy(id, { input })).warnings).toEqual([expect.stringContaining(': group.')])
  expect(await jobs.copy(id)).not.toHaveProperty('warnings')
  const moved = await jobs.copy(id, { input, group: 'bob' })
  expect(moved).not.toHaveProperty('warnings')
  expect(await jobs.get(moved.id)).toMatchObject({ group: 'bob' })
})

test('the copy of a job that lacks a declared option has a warning, unless its call chose that', async () => {
  await using t = await setup()
  const charge = defineJob('charge', { retry: { failures: 1, crashes: 1 } })
  const worker = t.mill.worker().handle(charge, () => undefined)
  await worker.start()
  await worker.stop()
  const outdated = await t.mill.enqueue(defineJob('charge'))
  const chosen = await t.mill.enqueue(charge, undefined, { retry: { failures: 3 } })
  expect((await t.mill.jobs.copy(outdated.id)).warnings).toEqual([
    expect.stringContaining('declares: retry.'),
  ])
  expect((await t.mill.jobs.copy(chosen.id)).warnings).toBeUndefined()
})
