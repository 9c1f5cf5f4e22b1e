import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Run } from 'millrace'
import { runHandler, testMill } from 'millrace/testing'
import { poolOfFile } from '../../support/file-database.ts'
import { setup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { fail } from '../../workflows/flows.ts'

const sync = defineJob('sync', {
  input: typed<string>(),
  retry: { failures: 2, backoff: { type: 'fixed', base: '1m', jitter: 0 } },
})

const factsOf = ({ failureLimit, isLastAttempt, createdAt, dueAt, priority, dedupKey }: Run) => ({
  failureLimit,
  isLastAttempt,
  createdAt,
  dueAt,
  priority,
  dedupKey,
})

test('a run knows the facts of its job', { tags: ['slow'] }, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const createdAt = mill.now
  const after = (ms: number) => new Date(createdAt.getTime() + ms)
  await mill.enqueue(sync, 'a', { delay: '1h', priority: 1, dedup: 'user-7' })
  const seen: object[] = []
  await mill.drain(
    defineHandlers().handle(sync, (_input, run) => seen.push(factsOf(run)) && fail()),
    { for: '1d' },
  )

  const same = { failureLimit: 2, createdAt, priority: 1, dedupKey: 'user-7' }
  expect(seen).toEqual([
    { ...same, isLastAttempt: false, dueAt: after(3_600_000) },
    { ...same, isLastAttempt: true, dueAt: after(3_660_000) },
  ])
})

test.each([undefined, { concurrency: 5 }])(
  'each job of a claim has its own facts (limits: %j)',
  async (limits) => {
    await using t = await setup()
    const kind = defineJob('sync', { input: typed<number>(), queue: 'q', limits })
    for (const n of [9, 5, 7, 5])
      await t.mill.enqueue(kind, n, { priority: n === 9 ? 9 : 5, ...(n === 7 && { dedup: 'k' }) })
    await t.sql.query(
      `update jobs set created_at = created_at - payload::text::int * interval '1 day'`,
    )
    const seen = new Map<string, object>()
    await t.mill
      .worker({ failures: 1 })
      .handle(kind, (_input, run) => void seen.set(run.id, factsOf(run)))
      .start()
    await until(() => seen.size === 4)
    // This one starts without a claim.
    await t.mill.jobs.wait((await t.mill.enqueue(kind, 0)).id)

    for await (const { id, createdAt, priority, dedupKey } of t.mill.jobs.list()) {
      expect(seen.get(id)).toMatchObject({
        createdAt,
        priority,
        dedupKey,
        failureLimit: 1,
        isLastAttempt: true,
      })
    }
  },
)

test('runHandler provides the facts, and reports log and progress', async () => {
  const handlers = defineHandlers().handle(sync, (_input, run) => {
    run.log(`last: ${run.isLastAttempt}`)
    run.progress(1, undefined, 'reading')
  })
  expect(await runHandler(handlers, sync, 'a', { failures: 1 })).toMatchObject({
    log: ['last: true'],
    progress: { done: 1, total: null, message: 'reading' },
  })
})
