import { expect, test } from 'vitest'
import { defineHandlers } from 'millrace'
import type { Run } from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { setup } from '../support/mill.ts'
import { fail } from '../workflows/flows.ts'
import { outputOf, report, start } from './reports.ts'

const SLOW = { tags: ['slow'] }

async function drained(handler: (run: Run) => unknown): Promise<readonly unknown[]> {
  await using mill = await testMill({ database: await poolOfFile() })
  const { id } = await mill.enqueue(report)
  await mill.drain(
    defineHandlers().handle(report, (_input, run) => handler(run)),
    { for: '1d' },
  )
  return await outputOf(mill, id)
}

test.each([
  { answer: 'yes', fails: false },
  { answer: 'yes', fails: true },
  { answer: 'thinking', fails: false },
])('a chunk after a new outcome is not taken for a heartbeat: %o', async ({ answer, fails }) => {
  const chunks = await drained(async (run) => {
    const wait = run.sleep('think', '1h')
    if (run.number === 1) run.emit('thinking')
    await wait
    run.emit(answer)
    if (fails && run.number === 2) fail()
    await run.sleep('rest', '1h')
  })
  expect(chunks).toEqual(['thinking', answer])
})

test('a chunk beside a wait is stored once after a deploy has added steps', async () => {
  const chunks = await drained(async (run) => {
    if (run.number > 1) await run.step('added before', () => null)
    const wait = run.sleep('think', '1h')
    if (run.number > 1) await run.step('added between', () => null)
    run.emit('waiting')
    await wait
  })
  expect(chunks).toEqual(['waiting'])
})

test('a replay skips many chunks, in any order', SLOW, async () => {
  const numbers = Array.from({ length: 12_000 }, (_each, n) => n)
  const chunks = await drained(async (run) => {
    for (const n of run.number === 2 ? numbers.toReversed() : numbers) run.emit(n)
    await run.sleep('first', '1h')
    await run.sleep('second', '1h')
  })
  expect(chunks).toEqual(numbers)
})

test('the size limit counts from the last restart', async () => {
  await using t = await setup()
  const id = await start(t.mill, async (run) => {
    await run.step('answer', () => run.emit(run.number))
    if (run.number > 2) return undefined
    if (run.number === 2) return run.restart()
    await t.sql.query('update outputs set total_bytes = 17000000')
    return run.restart()
  })
  expect(await outputOf(t.mill, id)).toEqual([1, 2, 3])
})
