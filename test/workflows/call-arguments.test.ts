import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { collect } from '../support/collect.ts'
import { poolOfFile } from '../support/file-database.ts'

interface Row {
  line: number
}

const save = defineJob('save', { input: typed<Row>() })
const load = defineJob('load', { retry: { failures: 1 } })

async function runParent(parent: (run: Run<typeof load>) => Promise<unknown>) {
  await using mill = await testMill({ database: await poolOfFile(), now: new Date(0) })
  const saved: { line: number; dueAt: number; failureLimit: number }[] = []
  const handlers = defineHandlers()
    .handle(load, (_input, run) => parent(run))
    .handle(save, ({ line }, { dueAt, failureLimit }) => {
      saved.push({ line, dueAt: dueAt.getTime(), failureLimit })
    })
  const { id } = await mill.enqueue(load)
  await mill.drain(handlers, { for: '1h' })
  const job = await mill.jobs.get(id)
  const { length: children } = await collect(mill.jobs.list({ parent: id }))
  return { job, children, saved, lines: saved.map(({ line }) => line).toSorted((a, b) => a - b) }
}

test('run.call takes its input and options as they are at the call', async () => {
  const { saved } = await runParent((run) => {
    const row = { line: 1 }
    const options = { at: new Date(60_000), retry: { failures: 7 } }
    const call = run.call(save, row, options)
    row.line = 2
    options.at.setTime(120_000)
    options.retry.failures = 8
    return call
  })

  expect(saved).toEqual([{ line: 1, dueAt: 60_000, failureLimit: 7 }])
})

test.each<[string, (run: Run<typeof load>, rows: Row[], set: Set<Row>) => Promise<unknown>]>([
  ['callMany takes an array', (run, rows) => run.callMany(save, rows)],
  ['gather takes a Set', (run, _rows, set) => run.gather(save, set)],
  ['gather takes the iterator of a Set', (run, _rows, set) => run.gather(save, set.values())],
])('%s and its items as they are at the call', async (_title, start) => {
  const { job, lines } = await runParent((run) => {
    const rows = [{ line: 1 }, { line: 2 }]
    const set = new Set(rows)
    const call = start(run, rows, set)
    for (const row of rows.splice(0)) row.line = 0
    set.clear()
    return call
  })

  expect([job?.state, lines]).toEqual(['completed', [1, 2]])
})

test('an input that is invalid at the call is rejected with its index, although it is corrected later', async () => {
  const { job, children } = await runParent((run) => {
    const row = { line: Number.NaN }
    const call = run.callMany(save, [{ line: 1 }, row])
    row.line = 2
    return call
  })

  expect(job).toMatchObject({ error: { message: expect.stringContaining('1.line') } })
  expect(children).toBe(0)
})

test('a replay does not fail for an input that it does not use', async () => {
  const { job, lines } = await runParent(async (run) => {
    const row = { line: run.number === 1 ? 1 : Number.NaN }
    await Promise.all([
      run.call(save, row, { name: 'one', onMismatch: 'ignore' }),
      run.callMany(save, [row], { name: 'many', onMismatch: 'ignore' }),
    ])
  })

  expect([job?.state, lines]).toEqual(['completed', [1, 1]])
})

test('a generator may reuse its row, and a replay leaves it unread', async () => {
  let reads = 0
  function* rows(): Generator<Row> {
    reads += 1
    for (const row = { line: 1 }; row.line <= 3; row.line += 1) yield row
  }
  const { lines } = await runParent((run) => run.gather(save, rows()))

  expect([lines, reads]).toEqual([[1, 2, 3], 1])
})
