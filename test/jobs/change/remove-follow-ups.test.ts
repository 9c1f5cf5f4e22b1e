import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import { testMill } from 'millrace/testing'
import { SEARCH } from '../../../src/core/contracts/job-search.ts'
import type { Candidate } from '../../../src/core/contracts/job-search.ts'
import { poolOfFile } from '../../support/file-database.ts'

const mail = defineJob('mail', { input: typed<{ to: string }>(), dedup: { key: ({ to }) => to } })
const news = defineJob('news', { carry: { sent: 0 }, retry: { failures: 1 } })
// The match is on the second page of saved calls.
const READERS = [...Array.from({ length: 200 }, (_, index) => `reader-${index}`), 'ada']
const handlers = defineHandlers().handle(news, async (_input, run) => {
  for (const to of READERS) {
    await run.enqueue(mail, { to }, { name: to, group: to })
    run.carry.sent += 1
    await run.checkpoint()
  }
  throw new Error('the next page is missing')
})
const search = (text: string) => ({
  kind: mail,
  [SEARCH]: { prefilter: {}, accepts: ({ input }: Candidate) => input.includes(text) },
})

test('remove reports a job that has saved a matching follow-up', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const { id } = await mill.enqueue(news)
  await mill.drain(handlers)

  const ada = { text: 'ada' }
  for (const filter of [
    ada,
    { kind: mail, input: { to: 'ada' } },
    { dedupKey: 'ada' },
    { group: 'ada', queue: 'default' },
    search('ada'),
  ]) {
    for (const dryRun of [true, false])
      expect(await mill.jobs.remove(filter, { dryRun })).toMatchObject({ left: 1, leftIds: [id] })
  }
  for (const filter of [
    { text: 'grace' },
    { input: { to: 'grace' } },
    search('grace'),
    { ...ada, kind: news },
    { ...ada, state: 'completed' as const },
  ])
    expect(await mill.jobs.remove(filter)).not.toHaveProperty('left')

  await mill.jobs.remove(id)
  expect(await mill.jobs.remove(ada)).not.toHaveProperty('left')
})

test('remove reports the jobs whose carry has the data', { tags: ['slow'] }, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const digest = defineJob('digest', { input: typed<number>(), carry: { to: '' } })
  const jobs = await mill.enqueueMany(digest, [...READERS.keys()])
  await mill.drain(
    defineHandlers().handle(digest, (index, run) => {
      run.carry.to = READERS[index] ?? ''
      return run.pause({ for: '1d' })
    }),
  )

  for (const filter of [{ text: 'ada' }, { kind: 'digest', input: { to: 'ada' } }])
    expect(await mill.jobs.remove(filter)).toMatchObject({ matched: 0, leftIds: [jobs.at(-1)?.id] })
  expect(await mill.jobs.remove({ text: 'reader' })).toMatchObject({ left: 200 })
  for (const filter of [{ text: 'grace' }, { text: 'ada', kind: news }, search('ada')])
    expect(await mill.jobs.remove(filter)).not.toHaveProperty('left')
})

test('remove reports copies and their copies, and keeps them', async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const { id } = await mill.enqueue(mail, { to: 'ada' })
  const first = await mill.jobs.copy(id)
  const second = await mill.jobs.copy(first.id)

  expect(await mill.jobs.remove(first.id)).toMatchObject({ applied: 1, leftIds: [second.id] })
  for (const dryRun of [true, false]) {
    const result = await mill.jobs.remove(id, { descendants: true, dryRun })
    expect(result).toMatchObject({ matched: 1, leftIds: [second.id] })
  }
  // The links now form a cycle.
  await mill.jobs.copy(second.id, { id })
  await mill.jobs.cancel([id, second.id])
  expect(await mill.jobs.retry({ kind: mail })).toMatchObject({ applied: 2 })
  expect(await mill.jobs.remove({ text: 'ada' })).toEqual({ matched: 2, applied: 2, next: null })
})

test('a text filter without a kind removes written follow-ups', { tags: ['slow'] }, async () => {
  await using mill = await testMill({ database: await poolOfFile() })
  const signUp = defineJob('sign-up', { input: typed<string>() })
  await mill.enqueue(signUp, 'ada')
  await mill.drain(defineHandlers().handle(signUp, (to, run) => run.enqueue(mail, { to })))
  expect(await mill.jobs.remove({ text: 'ada' })).toEqual({ matched: 2, applied: 2, next: null })
})
