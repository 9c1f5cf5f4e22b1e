import { expect, test } from 'vitest'
import { typed } from '../../src/core/schema.ts'
import { defineOutbox } from '../../src/outbox/outbox.ts'
import { GiveUp } from '../../src/worker/settle/control-errors.ts'
import { assertEachJobInOneTable, countRows, setup } from '../support/mill.ts'
import type { Setup, SetupOptions } from '../support/mill.ts'
import { until } from '../support/until.ts'

const message = typed<string>()
const continuing = defineOutbox('going', { message, key: () => 'k', onDead: 'continue' })
const halting = defineOutbox('halting', { message, key: () => 'k', onDead: 'halt' })

interface Bench extends Setup {
  readonly names: string[]
  /** Messages that the handler rejects. */
  readonly rejected: Set<string>
  readonly ids: Map<string, string>
}

/**
 * A worker for both outboxes that records its deliveries, and rejects some messages permanently.
 */
async function bench(options: SetupOptions = {}): Promise<Bench> {
  const t = await setup(options)
  const names: string[] = []
  const rejected = new Set<string>()
  const deliver = (name: string): void => {
    if (rejected.has(name)) throw new GiveUp(`${name} is rejected`)
    names.push(name)
  }
  const worker = t.mill.worker().deliver(continuing, deliver).deliver(halting, deliver)
  await worker.start()
  return { ...t, names, rejected, ids: new Map() }
}

async function send(
  t: Bench,
  outbox: typeof continuing | typeof halting,
  names: string,
): Promise<void> {
  const held = await t.session()
  await held.query('begin')
  for (const name of names) {
    const { id } = await t.mill.in(held).send(outbox, name)
    t.ids.set(name, id)
  }
  await held.query('commit')
}

test('a key continues after a dead message; if that is retried, it is the next one of its key', async () => {
  await using t = await bench()
  t.rejected.add('a').add('c')
  await send(t, continuing, 'abcd')
  await until(() => t.names.length === 2)
  expect(t.names.join('')).toBe('bd')
  // Behind one that waits for an hour: messages retried now must come before those behind it.
  const { id: e } = await t.mill.send(continuing, 'e', { delay: '1h' })
  await t.mill.send(continuing, 'f')
  t.rejected.clear()
  const dead = ['c', 'a'].map((name) => t.ids.get(name) ?? '')
  await t.mill.jobs.retry(dead)
  await t.mill.jobs.cancel(e)
  await until(() => t.names.length === 5)
  expect(t.names.join('')).toBe('bdacf')
  await until(async () => (await countRows(t.sql, t.schema)).finished === 6)
  await assertEachJobInOneTable(t.sql, t.schema)
})

test("with onDead: 'halt' the key stops, others continue, and explain says so", async () => {
  await using t = await bench()
  t.rejected.add('b')
  await send(t, halting, 'abcd')
  const [halted] = await until(async () => {
    const all = await t.mill.outboxes.halted(halting)
    return all.length > 0 && all
  })
  const id = t.ids.get('b') ?? ''
  expect(halted).toMatchObject({ outbox: 'halting', key: 'k', id, waiting: 2 })
  await t.mill.send(halting, 'x', { key: 'other' })
  await until(() => t.names.includes('x'))
  expect(t.names).toEqual(['a', 'x'])
  const report = await t.mill.jobs.explain(t.ids.get('c') ?? '')
  expect(report.reasons[0]).toEqual({ code: 'key-halted', dedupKey: 'k', by: id })
  expect(report.summary).toContain('mill.outboxes.skip()')
})

test('if no worker delivers a message, explain says that first', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const { id } = await t.mill.send(continuing, 'a')
  const { summary, reasons } = await t.mill.jobs.explain(id)
  expect(reasons).toEqual([
    { code: 'no-worker', queue: 'default', kind: continuing.name, lastSeenAt: null },
  ])
  expect(summary).toContain('no running worker takes kind')
})

test('a halted key continues with the dead message when that is retried', async () => {
  await using t = await bench()
  t.rejected.add('b')
  await send(t, halting, 'abcd')
  await until(async () => (await t.mill.outboxes.halted()).length === 1)
  t.rejected.clear()
  await t.mill.jobs.retry({ kind: 'halting', state: 'dead' })
  await until(() => t.names.length === 4)
  expect(t.names.join('')).toBe('abcd')
  expect(await t.mill.outboxes.halted()).toEqual([])
})

test(
  'a skipped dead message lets its key continue; if it is retried later, it is the next one',
  { tags: ['slow'] },
  async () => {
    await using t = await bench()
    t.rejected.add('b').add('d')
    await send(t, halting, 'abcde')
    await until(async () => (await t.mill.outboxes.halted()).length === 1)
    expect(await t.mill.outboxes.skip('halting', 'k')).toEqual({ id: t.ids.get('b') })
    await until(async () => (await t.mill.outboxes.halted())[0]?.id === t.ids.get('d'))
    expect(t.names.join('')).toBe('ac')
    t.rejected.clear()
    await t.mill.jobs.retry(t.ids.get('b') ?? '')
    await t.mill.jobs.retry(t.ids.get('d') ?? '')
    await until(() => t.names.length === 5)
    expect(t.names.join('')).toBe('acbde')
    expect(await t.mill.outboxes.skip(halting, 'k')).toBeNull()
  },
)

test(
  'a halted key continues within a second after its dead message was removed',
  { tags: ['slow'] },
  async () => {
    await using t = await bench()
    t.rejected.add('a')
    await send(t, halting, 'ab')
    await until(async () => (await t.mill.outboxes.halted()).length === 1)
    await t.mill.jobs.remove({ kind: 'halting', state: 'dead' })
    await until(() => t.names.length === 1)
    expect(t.names).toEqual(['b'])
    await until(async () => (await t.sql.query('select from outbox_line')).rows.length === 0)
  },
)

test('a cancelled message does not halt its key', { tags: ['slow'] }, async () => {
  await using t = await bench()
  const { id } = await t.mill.send(halting, 'a', { delay: '1h' })
  await t.mill.send(halting, 'b')
  await until(async () => (await t.sql.query('select from outbox_heads')).rows.length === 1)
  await t.mill.jobs.cancel(id)
  await until(() => t.names.length === 1)
  expect(t.names).toEqual(['b'])
})

test(
  'list counts the messages of each outbox: those that wait, run or are halted',
  { tags: ['slow'] },
  async () => {
    await using t = await bench()
    expect(await t.mill.outboxes.list()).toEqual([])
    t.rejected.add('b')
    await send(t, halting, 'abcd')
    await t.mill.send(continuing, 'later', { delay: '1h' })
    await t.mill.send(continuing, 'behind')
    await t.mill.send(continuing, 'other', { delay: '1h', key: 'other' })
    await until(async () => {
      const all = await t.mill.outboxes.list()
      return all[1]?.halted.value === 1 && all[0]?.keys.value === 2
    })
    expect(await t.mill.outboxes.list()).toEqual([
      { outbox: 'going', waiting: exact(3), running: 0, keys: exact(2), halted: exact(0) },
      { outbox: 'halting', waiting: exact(2), running: 0, keys: exact(1), halted: exact(1) },
    ])
  },
)

test(
  'list reads 20 000 messages at most, the same number of each outbox',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await t.sql.query(
      `insert into outbox_line (job_id, kind, key, due_at, halts)
     select o || '-' || i, o, 'k' || i, now(), false
     from unnest(array['a', 'b']) o, generate_series(1, 10001) i`,
    )
    await t.sql.query(
      `insert into ready (job_id, queue, kind, priority, due_at, lease_ms, run, failures, reason)
     select job_id, 'default', kind, 5, 'infinity', 1, 0, 0, 'line' from outbox_line`,
    )
    const capped = { value: 10_001, exact: false }
    expect(await t.mill.outboxes.list()).toMatchObject([{ waiting: capped }, { waiting: capped }])
  },
)

/** A number that was counted to the end. */
function exact(value: number) {
  return { value, exact: true }
}

test(
  'a dead message explains which messages it blocks, until it is skipped',
  { tags: ['slow'] },
  async () => {
    await using t = await bench()
    const idOf = (name: string): string => t.ids.get(name) ?? ''
    t.rejected.add('a').add('x')
    await send(t, halting, 'abcd')
    await send(t, continuing, 'xy')
    await until(async () => (await t.mill.jobs.count({ state: 'dead' })).value === 2)
    await t.mill.jobs.cancel(idOf('b'))
    await t.mill.jobs.acknowledge(idOf('a'))
    expect(await t.mill.jobs.explain(idOf('a'))).toMatchObject({
      summary: expect.stringContaining('it blocks 2 later messages of its key'),
      blocks: { waiting: { value: 2, exact: true }, next: idOf('c') },
    })
    expect(await t.mill.jobs.explain(idOf('x'))).not.toHaveProperty('blocks')
    await t.mill.outboxes.skip(halting, 'k')
    expect(await t.mill.jobs.explain(idOf('a'))).not.toHaveProperty('blocks')
  },
)
