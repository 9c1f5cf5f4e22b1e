import { expect, test } from 'vitest'
import { defineJob, InvalidOptionError, typed } from '../../../src/index.ts'
import { manualSetup } from '../../support/mill.ts'

const mail = defineJob('mail', { input: typed<string>(), signals: { go: typed<number>() } })
const FIELDS = [
  'kind',
  'queue',
  'state',
  'waiting',
  'createdAfter',
  'createdBefore',
  'finishedAfter',
  'finishedBefore',
  'dedupKey',
  'schedule',
  'parent',
  'text',
  'error',
]
const EMPTY: readonly unknown[] = ['', ' ', [], [''], null, {}]

function noMatch(error: unknown): { matched: number } {
  if (error instanceof InvalidOptionError) return { matched: 0 }
  throw error
}

test(
  'an empty value in the filter of a change is rejected or matches no job',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const { jobs } = t.mill
    await t.mill.enqueue(mail, 'to ada')
    await jobs.cancel((await t.mill.enqueue(mail, 'to grace')).id)
    t.clock.advance(1_000)
    for (const field of FIELDS) {
      for (const value of EMPTY) {
        const filter = { [field]: value }
        const changes = [
          jobs.cancel(filter),
          jobs.cancel({ queue: 'default', ...filter }),
          jobs.retry(filter),
          jobs.reschedule(filter, { delay: '1h' }),
          jobs.signal(mail, filter, 'go', 1),
          jobs.cleanup({ finishedBefore: 0, ...filter }),
        ]
        for (const { matched } of await Promise.all(changes.map((each) => each.catch(noMatch)))) {
          expect({ filter, matched }).toEqual({ filter, matched: 0 })
        }
      }
    }
    expect((await jobs.list({ text: '' }).page()).items).toHaveLength(2)
  },
)

test('an empty prefix removes no schedule', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('other/tick', { every: '1h', kind: mail, input: '', overlap: 'allow' })
  await expect(t.mill.schedules.prune([], { prefix: '' })).rejects.toThrow('it is empty')
  expect(await t.mill.schedules.list()).toHaveLength(1)
})
