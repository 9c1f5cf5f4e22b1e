import { expect, test } from 'vitest'
import * as z from 'zod'
import { defineJob } from '../../../src/index.ts'
import type { JobKind } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { claimOnly, completeAll } from './claims.ts'

const SLOW = { tags: ['slow'] }

/** A kind in two releases. Only `loose` can read a string. */
function releases(options: object) {
  return {
    strict: defineJob('order', { ...options, input: z.number() }),
    loose: defineJob('order', { ...options, input: z.union([z.number(), z.string()]) }),
  }
}

const replacing = releases({ dedup: 'k' })
const EXCLUSIVE = Object.entries({
  slot: releases({ queue: 'q', limits: { concurrency: 1, counts: 'jobs' } }),
  'live key': releases({ dedup: { key: 'k', scope: 'live' }, merge: 'independent' }),
})

/** Waits out the backoff, and expects that the claim returns no job. */
async function reject(t: ManualSetup, kind: JobKind): Promise<void> {
  t.clock.advance(10_000)
  expect(await completeAll(t, kind)).toEqual([])
}

test.each(EXCLUSIVE)(
  'a job whose handler was never called holds no %s',
  async (_, { strict, loose }) => {
    await using t = await manualSetup()
    const { id } = await t.mill.enqueue(loose, '7')
    for (const run of [1, 2, 3]) {
      await t.mill.jobs.reschedule(id, { delay: '1s' })
      await reject(t, strict)
      expect(await t.mill.jobs.get(id)).toMatchObject({ run })
      await t.mill.enqueue(strict, run)
      expect(await completeAll(t, strict)).toEqual([[run]])
    }
  },
)

test.each(EXCLUSIVE)(
  'a started job keeps its %s while it is unreadable',
  SLOW,
  async (_, { strict, loose }) => {
    await using t = await manualSetup()
    await t.mill.enqueue(loose, '7')
    await (await claimOnly(t, loose)).release()
    await reject(t, strict)
    await t.mill.enqueue(strict, 8)
    await reject(t, strict)
    expect(await completeAll(t, strict)).toEqual([])
    t.clock.advance(10_000)
    expect(await completeAll(t, loose)).toEqual([['7'], [8]])
  },
)

/** A valid job waits for its retry, and a worker has rejected a newer one of its key. */
async function rejectNewer(t: ManualSetup) {
  await t.mill.enqueue(replacing.strict, 1)
  const older = await claimOnly(t, replacing.strict)
  const newer = await t.mill.enqueue(replacing.loose, '2', { delay: '1s' })
  await older.fail(new Error('no'))
  await reject(t, replacing.strict)
  await t.mill.jobs.retry({ kind: replacing.strict })
  await t.mill.jobs.reschedule(older.id, { delay: '25s' })
  return { older, newer }
}

test('a rejected job supersedes none, even when it is claimed again', async () => {
  await using t = await manualSetup()
  await rejectNewer(t)
  await reject(t, replacing.strict)
  t.clock.advance(15_000)
  expect(await completeAll(t, replacing.strict)).toEqual([[1]])
})

test.each(['cancel', 'remove'] as const)(
  'a rejected job supersedes none after jobs.%s',
  SLOW,
  async (action) => {
    await using t = await manualSetup()
    const { newer } = await rejectNewer(t)
    await reject(t, replacing.strict)
    expect(await completeAll(t, replacing.strict)).toEqual([])
    await t.mill.jobs[action](newer.id)
    t.clock.advance(15_000)
    expect(await completeAll(t, replacing.strict)).toEqual([[1]])
  },
)

test('no older input starts once another release has read the rejected job', SLOW, async () => {
  await using t = await manualSetup()
  const { older, newer } = await rejectNewer(t)
  t.clock.advance(10_000)
  const running = await claimOnly(t, replacing.loose)
  t.clock.advance(15_000)
  expect(await completeAll(t, replacing.loose)).toEqual([])
  await running.complete(undefined)
  await t.mill.jobs.remove(newer.id)
  expect(await completeAll(t, replacing.loose)).toEqual([])
  expect(await t.mill.jobs.get(older.id)).toMatchObject({ supersededBy: newer.id })
})

test(
  'a rejected job supersedes an older one once a call has replaced its input',
  SLOW,
  async () => {
    await using t = await manualSetup()
    await rejectNewer(t)
    await t.mill.enqueue(replacing.strict, 3)
    t.clock.advance(25_000)
    expect(await completeAll(t, replacing.strict)).toEqual([[3]])
  },
)

test(
  "merge: 'keep' drops a duplicate of a job that only another release can read",
  SLOW,
  async () => {
    await using t = await manualSetup()
    const { strict, loose } = releases({ dedup: { key: 'k', scope: 'live' }, merge: 'keep' })
    const { id } = await t.mill.enqueue(loose, '7')
    await reject(t, strict)
    expect(await t.mill.enqueue(strict, 7)).toMatchObject({ id, outcome: 'kept' })
  },
)

test.each([1, 12])(
  'a merge function merges the calls behind %i unreadable jobs',
  SLOW,
  async (count) => {
    await using t = await manualSetup()
    const { loose } = releases({ dedup: 'k', merge: 'independent' })
    const sum = defineJob('order', {
      input: z.number(),
      dedup: 'k',
      merge: (a, b) => ({ input: a.input + b.input }),
    })
    const invalid = Array.from({ length: count }, () => '7')
    await t.mill.enqueueMany(loose, invalid)
    await t.mill.enqueueMany(sum, [1, 10])
    await Promise.all([100, 1_000].map((amount) => t.mill.enqueue(sum, amount)))
    expect((await completeAll(t, loose)).flat()).toEqual([...invalid, 1_111])
  },
)

test('a rerun behind an unreadable job is not due while its key runs', SLOW, async () => {
  await using t = await manualSetup()
  const dedup = { key: () => 'k', scope: 'live', rerun: true } as const
  const sum = defineJob('order', {
    input: z.number(),
    dedup,
    merge: (a, b) => ({ input: a.input + b.input }),
  })
  await t.mill.enqueue(sum, 1)
  await claimOnly(t, sum)
  await t.mill.enqueue(releases({ dedup }).loose, '7')
  const { id } = await t.mill.enqueue(sum, 10)
  const { rows } = await t.sql.query('select reason from ready where job_id = $1', [id])
  expect(rows).toEqual([{ reason: 'rerun' }])
  expect(await t.mill.enqueue(sum, 100)).toMatchObject({ id, outcome: 'merged' })
})
