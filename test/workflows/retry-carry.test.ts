import { expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, typed } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'

const report = defineJob('report', { input: typed<{ usesCarry: boolean }>(), carry: 0 })

async function rejectedReports() {
  const mill = await testMill({ database: await poolOfFile() })
  const drafts: string[] = []
  const handlers = defineHandlers().handle(report, async ({ usesCarry }, run) => {
    if (run.carry === 0) await run.step('draft', () => drafts.push(run.id))
    run.carry = usesCarry ? 1 : 0
    await run.checkpoint()
    await run.step('review', () => Promise.reject(new GiveUp('rejected')))
  })
  const { id } = await mill.enqueue(report, { usesCarry: true })
  const { id: other } = await mill.enqueue(report, { usesCarry: false })
  await mill.drain(handlers)
  drafts.length = 0
  return Object.assign(mill, { handlers, drafts, id, other })
}

test('a retry from a step skips a job with a stored carry, unless it is forced', async () => {
  await using mill = await rejectedReports()
  const { id, other, handlers, drafts } = mill
  const blocked = [{ id, reason: 'keeps-carry' }]
  const from = 'draft'
  expect(await mill.jobs.retry(id, { from, dryRun: true })).toMatchObject({ blocked })
  expect(await mill.jobs.retry(id, { from })).toMatchObject({ applied: 0, blocked })
  expect(await mill.jobs.retry({ kind: 'report' }, { from })).toMatchObject({ applied: 1, blocked })
  await mill.drain(handlers)
  expect(drafts).toEqual([other])
  expect(await mill.jobs.retry(id, { from, force: true })).toMatchObject({ applied: 1 })
})

test.each([undefined, 'review'])(
  'a retry from %s repeats no completed step, so it needs no force',
  async (from) => {
    await using mill = await rejectedReports()
    expect(await mill.jobs.retry(mill.id, { from })).toMatchObject({ applied: 1 })
  },
)
