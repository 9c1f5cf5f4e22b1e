import { expect, test } from 'vitest'
import { defineJob, typed } from 'millrace'
import { untilBlocked } from '../support/blocked.ts'
import { collect } from '../support/collect.ts'
import { setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { keptOf, outputOf, start } from './reports.ts'

const section = defineJob('section', {
  input: typed<string>(),
  output: typed<string>(),
  emitTo: 'parent',
})

async function completeParent({ mill }: Setup) {
  let child = ''
  await mill
    .worker()
    .handle(section, async (text, run) => {
      child ||= run.id
      run.emit(text)
      await run.step('write', () => run.emit(text))
    })
    .start()
  const id = await start(mill, async (run) => {
    await run.call(section, 'secret', { name: 'first' })
    await run.call(section, 'sibling', { name: 'second' })
    run.emit('own')
  })
  const events = await collect(mill.jobs.follow(id))
  /** What a reader keeps that had read this many events. */
  async function resume(count = events.length): Promise<readonly unknown[]> {
    const rest = await collect(mill.jobs.follow(id, { after: events[count - 1]?.cursor }))
    return keptOf([...events.slice(0, count), ...rest])
  }
  return { id, child, events, resume }
}

const OTHERS = ['sibling', 'sibling', 'own']
const secretRows = async ({ sql }: Setup) =>
  (await sql.query(`select from outputs where content like '%secret%'`)).rowCount

test(
  'removing a child erases its chunks, and readers discard them from any cursor',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { child, events, resume } = await completeParent(t)
    await t.mill.jobs.remove(child)
    expect(await secretRows(t)).toBe(0)
    for (let count = 0; count <= events.length; count += 1)
      expect(await resume(count)).toEqual(OTHERS)
    await t.mill.jobs.remove(child)
    expect(await resume()).toEqual(OTHERS)
  },
)

test(
  'retention of a child keeps its chunks, and its id still erases them',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { id, child, resume } = await completeParent(t)
    await t.mill.jobs.cleanup({ kind: section, finishedBefore: new Date(8e12) })
    expect(await t.mill.jobs.get(child)).toBeNull()
    expect(await outputOf(t.mill, id)).toEqual(['secret', 'secret', ...OTHERS])
    await t.mill.jobs.remove(child)
    expect(await secretRows(t)).toBe(0)
    expect(await resume()).toEqual(OTHERS)
  },
)

test('the chunks are erased with the record, and the resets follow a concurrent batch', async () => {
  await using t = await setup()
  const { id, child, resume } = await completeParent(t)
  const other = await t.session()
  await other.query('begin')
  await other.query(
    `insert into outputs select $1, max(position) + 1, 0, false, false, 'child', 1, 'w', '[["data","s",null,0,["late"]]]' from outputs`,
    [id],
  )
  const removing = t.mill.jobs.remove(child)
  await Promise.race([removing, untilBlocked(t.sql)])
  expect(await secretRows(t)).toBe(0)
  await other.query('commit')
  await removing
  expect(await resume()).toEqual([...OTHERS, 'late'])
})
