import { expect, test } from 'vitest'
import { createId } from '../../../src/core/id.ts'
import { createJournalTrim } from '../../../src/worker/maintenance/cleaner.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'

/** Entries of runs 1 to `lastRun`, of several jobs in turn. */
async function write({ sql }: Setup, ids: readonly string[], lastRun: number): Promise<void> {
  await sql.query(
    `insert into journal (job_id, at, started_at, run, failures, outcome)
     select id, now(), now(), run, 0, 'paused'
     from generate_series(1, $2::int) run, unnest($1::text[]) id
     order by run, id`,
    [ids, lastRun],
  )
}

async function runsOf({ sql }: Setup): Promise<readonly unknown[]> {
  const { rows } = await sql.query(
    `select job_id, count(*)::int as entries, min(run) as first, max(run) as last
     from journal group by job_id order by job_id`,
  )
  return rows
}

test('a job keeps its newest 1 000 journal entries, and jobs with fewer keep all', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const [long, longer, short] = [createId(NOON), createId(NOON), createId(NOON)]
  await write(t, [long], 1_300)
  await write(t, [longer, short], 900)
  await write(t, [longer], 3_000)
  const trim = createJournalTrim(statements.lane('maintenance'))

  const gone: number[] = []
  for (let left = 500; left === 500;) {
    left = await trim(500)
    gone.push(left)
  }

  expect(gone.reduce((sum, each) => sum + each)).toBe(300 + 2_900)
  expect(gone.every((each) => each <= 500)).toBe(true)
  expect(await runsOf(t)).toEqual([
    { job_id: long, entries: 1_000, first: 301, last: 1_300 },
    { job_id: longer, entries: 1_000, first: 2_001, last: 3_000 },
    { job_id: short, entries: 900, first: 1, last: 900 },
  ])
})

test('entries that were checked are not checked again, later ones are', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const [first, second] = [createId(NOON), createId(NOON)]
  const trim = createJournalTrim(statements.lane('maintenance'))
  await write(t, [first], 1_000)
  expect(await trim(500)).toBe(0)
  await write(t, [second], 1_200)
  expect(await trim(500)).toBe(200)
  expect(await trim(500)).toBe(0)
})

test('two workers at once trim the same entries once', async () => {
  await using t = await manualSetup()
  await using statements = await executorOn(t)
  const id = createId(NOON)
  await write(t, [id], 1_400)
  const lanes = [0, 1].map((index) => createJournalTrim(statements.lane('maintenance', index)))
  const gone = await Promise.all(lanes.map((each) => each(1_000)))
  expect(gone.reduce((sum, each) => sum + each)).toBe(400)
  expect(await runsOf(t)).toMatchObject([{ entries: 1_000, first: 401 }])
})
