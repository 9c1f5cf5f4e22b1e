import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, typed } from '../../../src/index.ts'
import type { CancelOptions, JobFilter } from '../../../src/index.ts'
import { assertEachJobInOneTable, countRows, setup } from '../../support/mill.ts'

const visit = defineJob('visit', { input: typed<string>() })

test(
  'a bulk change can count its matches in a dry run, runs in chunks with progress, and can stop between two',
  { tags: ['slow'] },
  async () => {
    await using bench = await setup()
    const { mill, sql, schema } = bench
    const names = Array.from({ length: 1_200 }, (_each, index) => `n${index}`)
    await mill.enqueueMany(visit, names, { queue: 'bulk' })
    await mill.enqueue(visit, 'other')
    const filter = { queue: 'bulk' }

    expect(await mill.jobs.cancel(filter, { dryRun: true })).toMatchObject({
      matched: 1_200,
      applied: 0,
    })
    expect(await countRows(sql, schema)).toMatchObject({ ready: 1_201 })

    const stop = new AbortController()
    const onProgress = (): void => stop.abort(new Error('enough'))
    const stopped = mill.jobs.cancel(filter, { signal: stop.signal, onProgress })
    await expect(stopped).rejects.toThrow('enough')
    expect(await countRows(sql, schema)).toMatchObject({ ready: 701, finished: 500 })

    const progress: number[] = []
    const rest = await mill.jobs.cancel(filter, { onProgress: (done) => progress.push(done) })
    expect(rest).toMatchObject({ matched: 700, applied: 700 })
    expect(progress).toEqual([500, 700])
    expect(await mill.jobs.list({ state: 'pending' }).page()).toMatchObject({
      items: [{ input: 'other' }],
    })
    await assertEachJobInOneTable(sql, schema)
  },
)

test('jobs that are enqueued after a bulk change began are not matched, so that it ends', async () => {
  await using bench = await setup()
  const { mill, sql } = bench
  const { id } = await mill.enqueue(visit, 'before')
  const { id: later } = await mill.enqueue(visit, 'after')
  await sql.query(`update jobs set created_at = now() + interval '1 minute' where id = $1`, [later])
  expect(await mill.jobs.cancel({ kind: visit })).toMatchObject({ matched: 1, applied: 1 })
  expect(await mill.jobs.get(id)).toMatchObject({ state: 'cancelled' })
  expect(await mill.jobs.get(later)).toMatchObject({ state: 'pending' })
})

const MISSPELT = { queues: 'mail' }

test.each<readonly [why: string, which: string | string[] | JobFilter, options: object]>([
  ['every job', {}, {}],
  ['leave it out', { kind: undefined }, {}],
  ['no such option', { kind: 'visit', ...MISSPELT }, {}],
  ['no such option', { kind: 'visit' }, { reason: 'x' }],
  ['pass the id', ['01ARZ3NDEKTSV4RRFFQ69G5FAV', 'x'], {}],
  ['expected a string', { kind: 'visit' }, { by: 7 }],
])(
  'a bulk change rejects invalid arguments before it changes anything: %s',
  async (why, which, options) => {
    await using bench = await setup()
    await bench.mill.enqueue(visit, 'x')
    const cancelled = bench.mill.jobs.cancel(which, options satisfies CancelOptions)
    await expect(cancelled).rejects.toThrow(InvalidOptionError)
    await expect(cancelled).rejects.toThrow(why)
    expect(await countRows(bench.sql, bench.schema)).toMatchObject({ ready: 1 })
  },
)
