import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob } from '../../../src/jobs/define/kind.ts'
import type { EnqueueOptions } from '../../../src/jobs/define/options.ts'
import { manualSetup, NOON, setup } from '../../support/mill.ts'
import {
  added,
  decisions,
  failedOnce,
  input,
  isListening,
  kept,
  replaced,
  independent,
  waiting,
} from '../../support/sums.ts'
import { until } from '../../support/until.ts'

describe('a new job that merges with one that failed once', () => {
  test('replace: the new input, the default carry, no failures; due at the earlier time', async () => {
    await using t = await manualSetup()
    const id = await failedOnce(t)
    t.clock.advance(1_000)
    expect(await t.mill.enqueue(replaced, { n: 2 })).toMatchObject({ id, outcome: 'replaced' })
    expect(await waiting(t)).toMatchObject([{ n: 2, carry: null, failures: 0, due: 1 }])
    expect(await t.mill.jobs.get(id)).toMatchObject({ run: 1, createdAt: new Date(NOON) })
  })

  test('a merge: input and carry as the function returned them, the failures and the backoff stay', async () => {
    await using t = await manualSetup()
    const id = await failedOnce(t)
    expect(await t.mill.enqueue(added, { n: 2 })).toMatchObject({ id, outcome: 'merged' })
    expect(await waiting(t)).toMatchObject([{ n: 3, carry: { runs: 11 }, failures: 1, due: 3_600 }])
    const again = await t.mill.enqueue(added, { n: 2 }, { delay: '5s' })
    expect(again).toMatchObject({ id, outcome: 'merged' })
    expect(await waiting(t)).toMatchObject([{ n: 5, carry: { runs: 21 }, due: 3_600 }])
  })

  test('keep: nothing changes', async () => {
    await using t = await manualSetup()
    const id = await failedOnce(t)
    const before = await waiting(t)
    const changes = { priority: 'high', expires: '1m', queue: 'other' } as const
    expect(await t.mill.enqueue(kept, { n: 2 }, changes)).toMatchObject({ id, outcome: 'kept' })
    expect(await waiting(t)).toEqual(before)
    expect(await t.mill.jobs.get(id)).toMatchObject({ queue: 'default' })
  })

  test('independent: a second job with the same key and the default carry', async () => {
    await using t = await manualSetup()
    await failedOnce(t)
    expect(await t.mill.enqueue(independent, { n: 2 })).toMatchObject({ outcome: 'inserted' })
    expect(await waiting(t)).toMatchObject([
      { n: 1, carry: { runs: 1 }, failures: 1 },
      { n: 2, carry: null, failures: 0 },
    ])
    expect(await decisions(t)).toEqual([])
  })
})

test.each<readonly [what: string, first: EnqueueOptions, second: EnqueueOptions, row: object]>([
  ['priority: the higher', { priority: 3 }, { priority: 7 }, { priority: 3 }],
  ['priority: the higher', { priority: 7 }, { priority: 3 }, { priority: 3 }],
  ['due_at: the earlier', { delay: '5s' }, { delay: '9s' }, { due: 5 }],
  ['due_at: the earlier', { delay: '9s' }, { delay: '5s' }, { due: 5 }],
  ['due_at: now', { delay: '9s' }, {}, { due: 0 }],
  ['expires_at: the later', { expires: '5s' }, { expires: '9s' }, { expires: 9 }],
  ['expires_at: the later', { expires: '9s' }, { expires: '5s' }, { expires: 9 }],
  ['expires_at: never', { expires: '9s' }, {}, { expires: null }],
  ['expires_at: never', {}, { expires: '9s' }, { expires: null }],
])('%s of the two (%j, then %j)', async (_what, first, second, row) => {
  await using t = await manualSetup()
  await t.mill.enqueue(replaced, { n: 1 }, first)
  await t.mill.enqueue(replaced, { n: 2 }, second)
  expect(await waiting(t)).toMatchObject([{ n: 2, ...row }])
})

test.each([
  ['9s', '5s', 5, 9],
  [undefined, '5s', 5, null],
  ['9s', undefined, null, null],
] as const)(
  "due: 'new' replaces the expiry %s by %s, unless a function merges the inputs",
  async (first, expires, afterReplacement, afterMerge) => {
    await using t = await manualSetup()
    const options = { expires, dedup: { key: 'k', due: 'new' } } as const
    const enqueues = [
      [() => t.mill.enqueue(replaced, { n: 2 }, options), afterReplacement],
      [() => t.mill.enqueueMany(replaced, [{ n: 2 }, { n: 3 }], options), afterReplacement],
      [() => t.mill.enqueue(added, { n: 2 }, options), afterMerge],
    ] as const
    for (const [enqueue, expected] of enqueues) {
      const { id } = await t.mill.enqueue(replaced, { n: 1 }, { expires: first })
      await enqueue()
      expect(await waiting(t)).toMatchObject([{ expires: expected }])
      await t.mill.jobs.cancel(id)
    }
  },
)

test("add_job with dedup_due => 'new' replaces the expiry", async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(replaced, { n: 1 })
  for (const expiresAt of [new Date('2100-01-08'), new Date('2100-01-01'), null]) {
    await t.sql.query(
      `select add_job(
        'sum', '{"n": 2}', queue => 'default', dedup_key => 'k', dedup_scope => 'pending', dedup_due => 'new', expires_at => $1
      )`,
      [expiresAt],
    )
    expect(await t.mill.jobs.get(id)).toMatchObject({ expiresAt })
  }
})

test('all other options are those of the latest job', async () => {
  await using t = await setup()
  await t.mill.enqueue(replaced, { n: 1 }, { retry: { failures: 2 }, lease: '10s' })
  const stamps = { retry: { failures: 7 }, lease: '20s', queue: 'other' } as const
  const { id } = await t.mill.enqueue(replaced, { n: 2 }, stamps)
  const { rows } = await t.sql.query('select queue, lease_ms::int from ready')
  expect(rows).toEqual([{ queue: 'other', lease_ms: 20_000 }])
  expect(await t.mill.jobs.get(id)).toMatchObject({ queue: 'other', failureLimit: 7 })
})

test('a merge that makes a job due wakes a worker', async () => {
  await using t = await manualSetup()
  const runs: number[] = []
  await using worker = t.mill.worker().handle(replaced, ({ n }) => void runs.push(n))
  await t.mill.enqueue(replaced, { n: 1 }, { delay: '1h' })
  await worker.start()
  await until(() => isListening(t))
  await t.mill.enqueue(replaced, { n: 2 })
  await until(() => runs.length === 1)
  expect(runs).toEqual([2])
})

test('a merge function sees the journal, and each decision is added to it', async () => {
  await using t = await manualSetup()
  const id = await failedOnce(t)
  const seen: unknown[] = []
  const inspecting = defineJob('sum', {
    input,
    carry: { runs: 0 },
    dedup: 'k',
    merge: ({ journal, run, failures }) => {
      seen.push(
        journal.map(({ outcome }) => outcome),
        run,
        failures,
      )
      return 'keep'
    },
  })
  const inputs = [
    await t.mill.enqueue(inspecting, { n: 2 }),
    await t.mill.enqueue(added, { n: 3 }),
    await t.mill.enqueue(replaced, { n: 4 }),
  ]
  await t.mill.enqueue(independent, { n: 5 })
  expect(seen).toEqual([['retried'], 1, 1])
  const entries: unknown[] = []
  for await (const entry of t.mill.jobs.journal(id)) entries.push(entry)
  expect(entries).toMatchObject([
    { outcome: 'retried' },
    { outcome: 'merged', decision: 'keep', asked: inputs[0]?.asked },
    { outcome: 'merged', decision: 'merge', asked: inputs[1]?.asked },
    { outcome: 'merged', decision: 'replace', asked: inputs[2]?.asked },
  ])
})

test.each<readonly [what: string, merge: () => unknown, message: string]>([
  [
    'throws',
    () => {
      throw new RangeError('not like this')
    },
    'not like this',
  ],
  ['returns nonsense', () => ({ output: 1 }), 'not a promise'],
  ['returns a promise', () => Promise.resolve('replace'), 'not a promise'],
])('a merge function that %s leaves the job as it was', async (_what, merge, message) => {
  await using t = await manualSetup()
  await failedOnce(t)
  const before = await waiting(t)
  // @ts-expect-error a JavaScript caller's mistake
  const broken = defineJob('sum', { input, carry: { runs: 0 }, dedup: 'k', merge })
  await expect(t.mill.enqueue(broken, { n: 2 })).rejects.toThrow(message)
  await expect(t.mill.enqueueMany(broken, [{ n: 2 }, { n: 3 }])).rejects.toThrow(message)
  expect(await waiting(t)).toEqual(before)
  expect(await decisions(t)).toEqual([])
})

test('a job whose input no release can read does not block others of its key', async () => {
  await using t = await setup()
  const { id } = await t.mill.enqueue(replaced, { n: 1 })
  await t.sql.query(`update jobs set payload = '{"m":1}'`)
  const strict = z.object({ n: z.number() })
  const function_ = defineJob('sum', { input: strict, dedup: 'k', merge: () => 'keep' })
  expect(await t.mill.enqueue(function_, { n: 2 })).toMatchObject({ outcome: 'inserted' })
  const replacing = defineJob('sum', { input: strict, dedup: 'k' })
  expect(await t.mill.enqueue(replacing, { n: 3 })).toMatchObject({ id, outcome: 'replaced' })
  expect(await waiting(t)).toMatchObject([{ n: 3 }, { n: 2 }])
})
