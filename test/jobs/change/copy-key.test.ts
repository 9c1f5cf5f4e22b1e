import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../../src/index.ts'
import type { Dedup } from '../../../src/jobs/define/dedup-options.ts'
import { testMill } from '../../../src/testing/index.ts'
import { poolOfFile } from '../../support/file-database.ts'
import { manualSetup } from '../../support/mill.ts'
import { slowUnless } from '../../support/tags.ts'

interface Revision {
  readonly document: string
  readonly n: number
}

const input = typed<Revision>()
const key = ({ document }: Revision): string => document
const keep = { completed: '1d' } as const
const RULES: Record<string, Dedup<Revision>> = {
  'a key alone': key,
  live: { key, scope: 'live' },
  rerun: { key, scope: 'live', rerun: true },
  record: { key, scope: 'record' },
  throttle: { key, throttle: '1h' },
  debounce: { key, debounce: '1s' },
}

for (const [name, dedup] of Object.entries(RULES)) {
  const options = slowUnless(name === 'a key alone' || name === 'record')
  test(`with ${name}, a copy waits for the run of its key, and then runs`, options, async () => {
    await using t = await manualSetup()
    const { mill } = t
    const index = defineJob('index', { input, dedup, keep })
    const { id } = await mill.enqueue(index, { document: 'a', n: 1 })
    t.clock.leap(2_000)
    const [running] = await mill.claim({ kinds: [index] })
    const copy = await mill.jobs.copy(id)
    expect(copy.warnings).toBeUndefined()
    expect(await mill.claim({ kinds: [index] })).toEqual([])

    await running?.complete()
    await mill
      .worker()
      .handle(index, () => undefined)
      .run({ until: 'idle' })
    expect(await mill.jobs.get(copy.id)).toMatchObject({ state: 'completed', dedupKey: 'a' })
  })
}

test('a copy supersedes no waiting job, and no job supersedes it', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const index = defineJob('index', { input, dedup: key })
  const done: number[] = []
  const handlers = defineHandlers().handle(index, ({ n }) => void done.push(n))
  const first = await mill.enqueue(index, { document: 'a', n: 1 })
  await mill.drain(handlers)
  await mill.enqueue(index, { document: 'a', n: 2 }, { delay: '1h' })
  await mill.jobs.copy(first.id)
  const late = await mill.jobs.copy(first.id, { input: { document: 'a', n: 3 }, kind: index })
  await mill.jobs.reschedule(late.id, { delay: '2h' })
  await mill.drain(handlers, { for: '3h' })
  expect(done).toEqual([1, 1, 2, 3])
})

test('an edited copy gets the key of its new input, or none with a warning', async () => {
  await using mill = await testMill({ database: await poolOfFile(), logger: false })
  const index = defineJob('index', { input, dedup: key, group: 'ada' })
  const { id } = await mill.enqueue(index, { document: 'a', n: 1 })
  const edited = { input: { document: 'b', n: 1 } }
  const copies = []
  for (const options of [{ ...edited, kind: index }, edited, { group: 'grace' }]) {
    const copy = await mill.jobs.copy(id, options)
    const isWarned = copy.warnings?.join().includes('no dedup key') === true
    copies.push([(await mill.jobs.get(copy.id))?.dedupKey, isWarned])
  }
  expect(copies).toEqual([
    ['b', false],
    [null, true],
    [null, true],
  ])
})
