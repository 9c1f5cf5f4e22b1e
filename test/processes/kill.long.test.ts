import { expect, test } from 'vitest'
import { freshDatabase } from '../support/database.ts'
import { runSql } from '../support/sql.ts'
import { until } from '../support/until.ts'
import { isRecovered, violationsOf } from '../torture/processes/check.ts'
import { checkHistory } from '../torture/history/check.ts'
import { processes } from '../torture/processes/processes.ts'

const JOBS = 20_000
// A tenth of the enqueues is rolled back.
const ENQUEUES = 23_000
// The test waits this long for the killed worker's jobs, and the survivor must keep its leases under load.
const LEASE_MS = 6_000

test('when a worker is killed none of 20 000 jobs is lost, and only those it was running run twice', async () => {
  await using database = await freshDatabase()
  const all = await processes(database.url, { concurrency: 50 })
  try {
    const production = { seed: 1, first: 0, jobs: ENQUEUES, perSecond: null, leaseMs: LEASE_MS }
    const producer = await all.startProducer({ ...production, tasks: 'plain' })
    const doomed = await all.startWorker()
    const survivor = await all.startWorker()
    const isInTheMiddle = () => isBusy(database.url, doomed.name)
    await until(isInTheMiddle, { ms: 180_000, every: 20 })
    await all.killWorker(doomed)
    await producer.ended
    await all.untilDrained(180_000)
    const evidence = await all.evidence()

    expect(violationsOf(evidence)).toEqual([])
    expect(checkHistory(evidence.facts)).toEqual([])
    const { jobs, records } = evidence
    expect(jobs.length).toBeGreaterThanOrEqual(JOBS)
    expect(records.filter(({ outcome }) => outcome === 'completed')).toHaveLength(jobs.length)
    expect(records.filter(({ worker }) => worker === survivor.name).length).toBeGreaterThan(0)

    const taken = records.filter(isRecovered)
    expect(taken.length).toBeGreaterThan(0)
    expect(taken.every(({ worker }) => worker === doomed.name)).toBe(true)
    expect(taken.every(({ recoveredBy }) => recoveredBy === survivor.name)).toBe(true)
    const runAgain = records.filter(({ run }) => run > 1).map(({ job }) => job)
    expect(runAgain.toSorted()).toEqual(taken.map(({ job }) => job).toSorted())
  } finally {
    await all.close()
  }
})

/** A good part of the jobs is done, and this worker holds many leases. */
async function isBusy(url: string, worker: string): Promise<boolean> {
  const [row] = await runSql(
    url,
    `select
       (select count(*)::int from millrace.finished) as finished,
       (select count(*)::int from millrace.leases where worker = $1) as held`,
    [worker],
  )
  return Number(row?.['finished']) > JOBS / 3 && Number(row?.['held']) > 10
}
