import { expect, test } from 'vitest'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import { defineJob, typed } from '../../../src/index.ts'
import { releaseRerunsOf } from '../../../src/jobs/dedup/rerun-statements.ts'
import { gate } from '../../support/gate.ts'
import { countRows, manualSetup, NOON } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { readsOf } from '../../support/reads.ts'
import { watchStatements } from '../../support/statements.ts'
import { isListening } from '../../support/sums.ts'
import { until } from '../../support/until.ts'
import { completeAll } from './claims.ts'

const save = defineJob('save', { input: typed<number>(), dedup: (n) => `k${n}` })
const apart = defineJob('save', { input: typed<number>(), dedup: 'k', merge: () => 'independent' })
const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

test('neither a hold nor a completion in a transaction checks all held keys', async () => {
  await using t = await manualSetup()
  using runs = gate()
  using statements = watchStatements(t.schema)
  const keys = range(12)
  await t.mill.enqueueMany(save, keys)
  await t.mill
    .worker({ concurrency: 20 })
    .handle(save, async (n, run) => {
      await runs.enter(String(n))
      await run.transaction((tx) => tx.query('select 1'))
    })
    .start()
  await until(async () => runs.now === keys.length && (await isListening(t)))
  async function hold(key: number): Promise<void> {
    await t.mill.enqueue(save, key)
    const held = "select from ready where reason = 'rerun'"
    await until(async () => (await t.sql.query(held)).rowCount === key + 1)
  }
  await hold(0)
  await statements.quiet()
  const checks = statements.count('release_reruns')

  for (const key of keys.slice(1)) await hold(key)
  runs.open()
  await until(async () => (await countRows(t.sql, t.schema)).finished === 2 * keys.length)
  expect(statements.count('release_reruns')).toBe(checks)
})

async function pagesPerRelease(count: number): Promise<number> {
  await using t = await manualSetup()
  await t.mill.enqueueMany(save, range(count))
  await t.sql.query("update ready set reason = 'rerun', due_at = 'infinity'")
  // The lookups then start behind the former versions of those rows.
  await t.sql.query("update jobs set created_at = created_at + interval '1 s'")
  const keys = range(count).map((n) => `k${n}`)
  return (await pagesOfRelease(t, keys)) / count
}

async function pagesOfRelease(t: Setup, dedupKeys: readonly string[]): Promise<number> {
  const keys = JSON.stringify(dedupKeys.map((key) => ({ kind: 'save', dedup_key: key })))
  const params = { keys, hint_until: '-infinity', now: new Date(NOON + 2_000).toISOString() }
  const { text, values } = bind(releaseRerunsOf, params, createNamespace(t.schema))
  await t.sql.query(
    'begin; set local enable_seqscan = off; set local enable_bitmapscan = off; set local jit = off',
  )
  const { pages } = await readsOf(t.sql, async () => {
    expect((await t.sql.query(text, [...values])).rows).toMatchObject([
      { released: dedupKeys.length },
    ])
  })
  await t.sql.query('rollback')
  return pages
}

test(
  'the release of many keys reads about as many pages for each as that of few',
  { tags: ['slow'] },
  async () => {
    expect((await pagesPerRelease(4_000)) / (await pagesPerRelease(400))).toBeLessThan(1.5)
  },
)

test('a release reads fewer pages than its key has held jobs', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  await t.mill.enqueueMany(apart, range(200))
  const held = await t.sql.query(
    "update ready set reason = 'rerun', due_at = 'infinity' returning 1",
  )
  expect(held.rows).toHaveLength(200)
  expect(await pagesOfRelease(t, ['k'])).toBeLessThan(200)
})

test(
  'a long line of held jobs starts in the order of its inputs, although the newest has the lowest id',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    for (const n of range(14)) await t.mill.enqueue(apart, n, { delay: '1s' })
    await t.mill.enqueue(apart, 14)
    await t.mill.enqueue(apart, 15, { delay: '2s', id: '01ARZ3NDEKTSV4RRFFQ69G5FAV' })
    expect(await completeAll(t, apart)).toEqual([[14]])

    t.clock.advance(2_000)
    expect((await completeAll(t, apart)).flat()).toEqual([...range(14), 15])
  },
)
