// @module-tag slow
import { expect, test } from 'vitest'
import { GiveUp } from 'millrace'
import type { Run } from 'millrace'
import { instantText } from '../../src/core/time/instant-text.ts'
import { pruneJobs } from '../../src/jobs/retention-statements.ts'
import { outputOf, start } from '../output/reports.ts'
import { executorOn } from '../support/executor.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { child, childrenOf, endOf, fail, startFlow, workOnChildren } from './flows.ts'

const giveUp = (): never => fail(new GiveUp('rejected'))

async function pruneAfterDays(t: Setup, ...days: readonly number[]): Promise<void> {
  await using executor = await executorOn(t)
  for (const day of days) {
    const params = { most: 100, now: instantText(Date.now() + day * 86_400_000) }
    await executor.lane('maintenance').run(pruneJobs, params)
  }
}

test('retention keeps the steps of descendants while their workflow can be retried', async () => {
  await using t = await setup()
  const keep = { dead: 0 }
  let faxes = 0
  await workOnChildren(t.mill, async (depth, run) => {
    if (depth === 1) return run.call(child, 2, { keep })
    await run.step('fax', () => (faxes += 1), { atMostOnce: true })
    return giveUp()
  })
  const id = await startFlow(t.mill, (run) => run.call(child, 1, { keep }))
  await endOf(t, id)
  await pruneAfterDays(t, 8, 10)
  await t.mill.jobs.retry(id)
  await endOf(t, id)
  expect(faxes).toBe(1)

  await pruneAfterDays(t, 31, 31, 33)
  expect((await t.sql.query('select id from jobs')).rows).toEqual([])
})

test.each([
  { has: 'no progress', hasStep: false, end: giveUp },
  { has: 'a completed parent', hasStep: true, end: () => null },
])('retention deletes a dead child with $has on time', async ({ hasStep, end }) => {
  await using t = await setup()
  await workOnChildren(t.mill, (_, run) => (hasStep ? run.step('fax', giveUp) : giveUp()))
  const id = await startFlow(t.mill, (run) => run.call(child, 1, { keep: { dead: 0 } }).catch(end))
  await endOf(t, id)
  await pruneAfterDays(t, 1)
  expect((await t.sql.query('select id from jobs')).rows).toEqual([{ id }])
})

test('a discarded call recognises a restarted child by its first input', async () => {
  await using t = await setup()
  await workOnChildren(t.mill, (round, run) => (round < 2 ? run.restart(round + 1) : giveUp()))
  const id = await startFlow(t.mill, async (run) => {
    await run.callMany(child, [0, await run.step('draft', () => 10 + run.number)], {
      settled: true,
    })
    giveUp()
  })
  await endOf(t, id)
  const [restarted] = await childrenOf(t.sql, id)
  await t.mill.jobs.retry(id, { from: 'draft' })
  await endOf(t, id)
  expect(await childrenOf(t.sql, id)).toContain(restarted)
})

/** Runs a step once under each name, with a manual retry in between, and returns its keys. */
async function keysOf(names: readonly (readonly [string, string?])[], isRepeated: boolean) {
  await using t = await setup()
  const keys: string[] = []
  const id = await startFlow(t.mill, async (run) => {
    const [name = '', renamedFrom] = names[keys.length] ?? []
    await run.step(name, (key) => keys.push(key) && (isRepeated || giveUp()), { renamedFrom })
    giveUp()
  })
  for (const [from] of names.slice(0, -1)) {
    await endOf(t, id)
    await t.mill.jobs.retry(id, { from })
  }
  await endOf(t, id)
  return keys.map((key) => key.replace(id, ''))
}

test('a failed step keeps its key if renamedFrom is removed, or it is renamed again', async () => {
  const keys = await keysOf([['b', 'a'], ['b'], ['c', 'b'], ['c'], ['a', 'c'], ['a']], false)
  expect(keys).toEqual(['/a', '/a', '/a', '/a', '/a', '/a'])
})

test('a repeated step gets a new key after its renaming was rolled back', async () => {
  expect(await keysOf([['b', 'a'], ['a'], ['a']], true)).toEqual(['/a', '.1/a', '.2/a'])
})

test.each<[string, (run: Run) => unknown]>([
  ['an open wait', (run) => void run.sleep('deadline', '1d')],
  [
    'a renamed step',
    async (run) => {
      if (run.number === 1) await run.step('old', () => 1).then(() => fail())
      await run.step('new', () => 1, { renamedFrom: 'old' })
    },
  ],
])('a retry keeps a chunk after %s in its place', async (_, begin) => {
  await using t = await setup()
  const id = await start(t.mill, async (run) => {
    await begin(run)
    run.emit('title')
    await run.step('body', () => run.emit('body'))
    await run.step('publish', giveUp)
  })
  await endOf(t, id)
  await t.mill.jobs.retry(id)
  expect(await outputOf(t.mill, id)).toEqual(['title', 'body'])
})
