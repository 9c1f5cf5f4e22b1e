import { expect, test } from 'vitest'
import { defineOutbox, typed } from '../../src/index.ts'
import { setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const message = typed<string>()

test('a copy with a new input and its outbox is not overtaken in its new key', async () => {
  await using t = await setup()
  const letters = defineOutbox('letters', {
    message,
    key: (letter) => letter.split(' ')[0],
    onDead: 'continue',
  })
  const { id } = await t.mill.send(letters, 'bob later', { delay: '1h' })
  await t.mill.jobs.copy(id, { input: 'ada 1', kind: letters })
  await t.mill.send(letters, 'ada 2')
  const delivered: string[] = []
  await t.mill
    .worker()
    .deliver(letters, (letter, { key }) => void delivered.push(`${key}: ${letter}`))
    .start()
  await until(() => delivered.length === 2)
  expect(delivered).toEqual(['ada: ada 1', 'ada: ada 2'])
})

test(
  'a copy with a new input is not overtaken if its outbox computes no key',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const notes = defineOutbox('notes', { message, queue: 'notes' })
    const delivered: string[] = []
    await t.mill.queues.pause('notes')
    await t.mill
      .worker()
      .deliver(notes, (note) => void delivered.push(note))
      .start()
    const { id } = await t.mill.send(notes, '1', { key: 'ada' })
    const copy = await t.mill.jobs.copy(id, { input: '2' })
    await t.mill.send(notes, '3', { key: 'ada' })
    await t.mill.queues.resume('notes')
    await until(() => delivered.length === 3)
    expect(delivered).toEqual(['1', '2', '3'])
    expect(copy.warnings).toBeUndefined()
  },
)
