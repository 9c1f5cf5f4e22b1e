import { expect, test } from 'vitest'
import { defineJob, defineOutbox, GiveUp, typed } from '../../src/index.ts'
import { assertEachJobInOneTable, assertRunsRecordedOnce, setup } from '../support/mill.ts'
import type { Setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const letters = defineOutbox('letters', {
  message: typed<string>(),
  key: (letter) => letter.split(' ')[0],
  onDead: 'halt',
})
const byName = defineJob('letters', { input: typed<string>() })

async function delivering({ mill }: Setup): Promise<string[]> {
  const delivered: string[] = []
  await mill
    .worker()
    .deliver(letters, (letter, { key }) => {
      if (letter.endsWith('bad')) throw new GiveUp('refused')
      delivered.push(`${key}: ${letter}`)
    })
    .start()
  return delivered
}

/** Each adds the message "ada last". */
const ORIGINS: Record<string, (t: Setup) => Promise<unknown>> = {
  async 'a copy'({ mill }) {
    const { id } = await mill.send(letters, 'ada last')
    await mill.jobs.cancel(id)
    await mill.jobs.copy(id)
  },
  async 'a copy from another key'({ mill }) {
    const { id } = await mill.send(letters, 'bob later', { delay: '1h' })
    await mill.jobs.copy(id, { input: 'ada last' })
  },
  async 'a rescheduled message'({ mill }) {
    const { id } = await mill.send(letters, 'ada last', { delay: '1h' })
    await mill.jobs.reschedule(id, { delay: 0, priority: 0 })
  },
  async 'a retried message'({ mill }) {
    const { id } = await mill.send(letters, 'ada last')
    await mill.jobs.cancel(id)
    await mill.jobs.retry(id)
  },
  'an enqueue by name': ({ mill }) => mill.enqueue(byName, 'ada last'),
  'an enqueue with the key as its dedup key': ({ mill }) =>
    mill.enqueue(byName, 'ada last', { dedup: 'ada' }),
  async 'a scheduled job'({ mill }) {
    await mill.schedule('daily', { every: '1d', kind: byName, input: 'ada last' })
    await mill.schedules.runNow('daily')
  },
  'the SQL function enqueue': ({ sql }) => sql.query(`select enqueue('letters', '"ada last"')`),
}

test.each(Object.entries(ORIGINS))('%s waits behind a halted key', async (_, create) => {
  await using t = await setup()
  const { mill } = t
  const delivered = await delivering(t)
  const { id } = await mill.send(letters, 'ada bad')
  await mill.send(letters, 'ada second')
  await mill.jobs.wait(id)
  await create(t)
  await until(
    async () =>
      (await t.sql.query(`select from ready where reason = 'line' and dedup_key = 'ada'`))
        .rowCount === 2,
  )
  expect(delivered).toEqual([])
  await mill.outboxes.skip(letters, 'ada')
  await until(() => delivered.length === 2)
  expect(delivered).toEqual(['ada: ada second', 'ada: ada last'])
  await assertEachJobInOneTable(t.sql, t.schema)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test('copies are delivered in the order of the calls, among other messages', async () => {
  await using t = await setup()
  const { id } = await t.mill.send(letters, 'ada 1')
  const copy = await t.mill.jobs.copy(id)
  await t.mill.jobs.copy(id, { id: copy.id })
  await t.mill.send(letters, 'ada 2')
  const delivered = await delivering(t)
  await until(() => delivered.length === 3)
  expect(delivered).toEqual(['ada: ada 1', 'ada: ada 1', 'ada: ada 2'])
})

test('a job from another origin halts its key when it dies, and so does its copy', async () => {
  await using t = await setup()
  await delivering(t)
  const { id } = await t.mill.enqueue(byName, 'ada bad')
  await t.mill.jobs.wait(id)
  expect(await t.mill.outboxes.halted()).toMatchObject([{ id }])
  await t.mill.outboxes.skip(letters, 'ada')
  const copy = await t.mill.jobs.copy(id)
  await t.mill.jobs.wait(copy.id)
  expect(await t.mill.outboxes.halted()).toMatchObject([{ id: copy.id }])
})

test(
  'a corrected copy of a message that halts its key says how to get it delivered',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const delivered = await delivering(t)
    const { id } = await t.mill.send(letters, 'ada bad')
    await t.mill.jobs.wait(id)
    const { warnings } = await t.mill.jobs.copy(id, { input: 'ada good' })
    expect(warnings).toEqual([
      expect.stringMatching(`${id} halts.*outboxes.skip`),
      expect.stringContaining('can overtake it'),
    ])
    await t.mill.outboxes.skip(letters, 'ada')
    await until(() => delivered.includes('ada: ada good'))
    const again = await t.mill.jobs.copy(id, { input: 'ada again', kind: letters })
    expect(again.warnings).toBeUndefined()
    await until(() => delivered.includes('ada: ada again'))
  },
)

test(
  'a job from another origin holds no slot while it waits for its turn',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const limited = defineOutbox('limited', {
      message: typed<string>(),
      key: () => 'k',
      onDead: 'continue',
      queue: 'limited',
      limits: { concurrency: 1, counts: 'jobs' },
    })
    const delivered: string[] = []
    const { id } = await t.mill.send(limited, 'first', { delay: '1h' })
    await t.mill.jobs.copy(id, { input: 'copy' })
    await t.mill
      .worker()
      .deliver(limited, (letter) => delivered.push(letter))
      .start()
    await until(async () => (await t.sql.query('select from outbox_line')).rowCount === 2)
    await t.mill.jobs.reschedule(id, { delay: 0 })
    await until(() => delivered.length === 2)
    expect(delivered).toEqual(['first', 'copy'])
  },
)
