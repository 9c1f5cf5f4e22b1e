import { expect, test } from 'vitest'
import { defineHandlers, defineJob, typed } from 'millrace'
import { testMill } from 'millrace/testing'
import { SEARCH } from '../../../src/core/contracts/job-search.ts'
import type { Candidate } from '../../../src/core/contracts/job-search.ts'
import { databaseOfFile } from '../../support/file-database.ts'

const mail = defineJob('mail', { input: typed<{ to: string }>(), dedup: { key: ({ to }) => to } })
const news = defineJob('news', { carry: { sent: 0 }, retry: { failures: 1 } })
// The match is on the second page of saved calls.
const READERS = [...Array.from({ length: 200 }, (_, index) => `reader-${index}`), 'ada']
const handlers = defineHandlers().handle(news, async (_input, run) => {
  for (const to of READERS) {
    await run.enqueue(mail, { to }, { group: to })
    run.carry.sent += 1
    await run.checkpoint()
  }
  throw new Error('the next page is missing')
})
const search = (text: string) => ({
  kind: mail,
  [SEARCH]: { prefilter: {}, accepts: ({ input }: Candidate) => input.includes(text) },
})

test('remove reports a job that has saved a matching follow-up', { tags: ['slow'] }, async () => {
  await using mill = await testMill({ database: await databaseOfFile() })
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
