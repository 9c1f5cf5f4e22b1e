import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { defineOutbox, GiveUp, open, typed } from '../../src/index.ts'
import type { Mill } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const SLOW = { tags: ['slow'] }
const position = 'original'
const orders = defineOutbox('orders', {
  message: typed<{ key: string; text: string }>(),
  key: ({ key }) => key,
  onDead: 'halt',
})
const input = { key: 'a', text: 'placed' }

/** Rejects the first run of each typo. */
async function deliver(mill: Mill): Promise<string[]> {
  const delivered: string[] = []
  const worker = mill.worker().deliver(orders, ({ text }, run) => {
    if (text.startsWith('typo') && run.number === 1) throw new GiveUp('rejected')
    delivered.push(text)
  })
  await worker.start()
  return delivered
}

async function halt(mill: Mill): Promise<string> {
  const { id } = await mill.send(orders, { key: 'a', text: 'typo' })
  await mill.send(orders, { key: 'a', text: 'paid' })
  await mill.jobs.wait(id)
  return id
}

const idle = (mill: Mill) =>
  until(async () => (await mill.jobs.count({ state: ['pending', 'running'] })).value === 0)

test('by default, a corrected copy waits for the skip and is delivered last', SLOW, async () => {
  await using t = await setup()
  const delivered = await deliver(t.mill)
  const id = await halt(t.mill)
  const { warnings } = await t.mill.jobs.copy(id, { input, kind: orders })
  expect(warnings).toEqual([expect.stringContaining("position: 'original'")])
  expect(await t.mill.outboxes.halted()).toMatchObject([{ id, waiting: 2 }])
  await t.mill.outboxes.skip(orders, 'a')
  await idle(t.mill)
  expect(delivered).toEqual(['paid', 'placed'])
})

test('a copy in the original position resumes the key in order, once', async () => {
  await using t = await setup()
  const delivered = await deliver(t.mill)
  const id = await halt(t.mill)
  const copy = await t.mill.jobs.copy(id, { input, position })
  expect(copy.warnings).toBeUndefined()
  expect(await t.mill.jobs.copy(id, { input, position, id: copy.id })).toEqual(copy)
  await expect(t.mill.jobs.copy(id, { input, position })).rejects.toThrow('skipped or replaced')
  await idle(t.mill)
  expect(delivered).toEqual(['placed', 'paid'])
})

test('a refused position changes nothing', SLOW, async () => {
  await using t = await setup()
  const { jobs, outboxes } = t.mill
  await deliver(t.mill)
  const id = await halt(t.mill)
  const waiting = await t.mill.send(orders, input)
  await expect(jobs.copy(waiting.id, { position })).rejects.toThrow('not a dead message')
  const elsewhere = { input: { ...input, key: 'b' }, kind: orders }
  await expect(jobs.copy(id, { ...elsewhere, position })).rejects.toThrow('another outbox key')
  // @ts-expect-error -- not a position
  await expect(jobs.copy(id, { position: 'first' })).rejects.toThrow("'last' or 'original'")
  expect(await outboxes.halted()).toMatchObject([{ id, waiting: 2 }])
})

const BLOCKED = `
with direct as (select pid from pg_locks where not granted and pg_backend_pid() = any (pg_blocking_pids(pid)))
select from pg_locks where not granted and pg_blocking_pids(pid) && (array(select pid from direct) || pg_backend_pid())`

test('concurrent repairs from several clients take the position once', SLOW, async () => {
  await using t = await setup()
  await using other = await open(t.url, { schema: t.schema, logger: false })
  const delivered = await deliver(t.mill)
  const rivals = [
    { repair: (id: string) => other.jobs.copy(id, { input, position }), order: 'placed,paid' },
    { repair: (id: string) => other.jobs.retry(id), order: 'placed,paid,typo' },
    { repair: () => other.outboxes.skip(orders, 'a'), order: 'placed,paid' },
  ]
  for (const { repair, order } of rivals) {
    const id = await halt(t.mill)
    // Both statements take their snapshot before either commits.
    await t.sql.query('begin')
    await t.sql.query('select from outbox_line where job_id = $1 for update', [id])
    const copying = t.mill.jobs.copy(id, { input, position })
    await until(async () => (await t.sql.query(BLOCKED)).rowCount === 1)
    const rival = Promise.allSettled([repair(id)])
    await until(async () => (await t.sql.query(BLOCKED)).rowCount === 2)
    await t.sql.query('commit')
    await Promise.all([copying, rival])
    await idle(t.mill)
    expect(delivered.splice(0).join()).toBe(order)
  }
})

const REPAIRS = ['correct', 'mistype', 'correct and retry', 'copy last', 'skip', 'retry'] as const

test('any sequence of repairs delivers in the order of a list', SLOW, async () => {
  await using t = await setup()
  const { jobs, outboxes } = t.mill
  const delivered = await deliver(t.mill)
  const texts = fc.array(fc.constantFrom('typo', 'valid'), { minLength: 2, maxLength: 6 })
  const plans = fc.array(fc.constantFrom(...REPAIRS), { minLength: 4, maxLength: 8 })
  const property = fc.property(texts, plans, async (sent, plan) => {
    const line: { id: string; text: string; isRetried?: boolean }[] = []
    const expected: string[] = []
    const repairs = [...plan]
    for (const text of sent.map((each, index) => `${each} ${index}`))
      line.push({ id: (await t.mill.send(orders, { key: 'a', text })).id, text })

    for (let head = line.shift(); head !== undefined; head = line.shift()) {
      const { id } = head
      await jobs.wait(id)
      if (head.isRetried === true || !head.text.startsWith('typo')) {
        expected.push(head.text)
        continue
      }
      expect(delivered).toEqual(expected)
      const repair = repairs.shift() ?? 'correct'
      const text = `${repair === 'mistype' ? 'typo in' : 'corrected'} ${head.text}`
      const options = { input: { key: 'a', text }, kind: orders }
      if (repair === 'copy last') line.push({ ...(await jobs.copy(id, options)), text })
      if (repair === 'copy last' || repair === 'skip') await outboxes.skip(orders, 'a')
      else if (repair === 'retry') line.unshift({ ...head, isRetried: true })
      else line.unshift({ ...(await jobs.copy(id, { ...options, position })), text })
      if (repair === 'correct and retry') line.push({ ...head, isRetried: true })
      if (repair.endsWith('retry')) await jobs.retry(id)
    }
    expect(delivered.splice(0)).toEqual(expected)
  })
  await fc.assert(property, { numRuns: 12, endOnFailure: true })
})
