import { writeFile } from 'node:fs/promises'
import { defineJob, typed } from 'millrace'
import { expect, test } from 'vitest'
import { parseCrontab } from '../../src/importer/graphile-worker/crontab.ts'
import { unambiguousCron } from '../../src/schedules/time/ambiguous.ts'
import { boundaryAfter, readTiming } from '../../src/schedules/time/timing.ts'
import { isShortRun } from '../support/short-run.ts'
import { until } from '../support/until.ts'
import { assertEachRunsOnce } from './cutover.ts'
import type { Input } from './cutover.ts'
import { installPeers } from './peers.ts'
import { createFixture, reasons } from './fixture.ts'
import type { Fixture } from './fixture.ts'

const peers = installPeers()
const graphile = peers.load('graphile-worker')
const logger = new graphile.Logger(() => ignore)

function ignore(): void {}

async function startWorker(fixture: Fixture, options: object): Promise<void> {
  const runner = await graphile.run({
    connectionString: fixture.url,
    logger,
    noHandleSignals: true,
    concurrency: 4,
    maxPoolSize: 5,
    ...options,
  })
  fixture.defer(() => runner.stop())
}

async function createGraphileFixture(): Promise<Fixture> {
  const fixture = await createFixture('graphile-worker')
  await graphile.runMigrations({ connectionString: fixture.url, logger })
  return fixture
}

test('each job runs once while graphile-worker works and importers are killed', async () => {
  await using fixture = await createGraphileFixture()
  await assertEachRunsOnce(fixture, {
    add: (inputs) =>
      fixture.sql(
        `select graphile_worker.add_job('mail', value) from json_array_elements('${JSON.stringify(inputs)}')`,
      ),
    work: (handle) => startWorker(fixture, { taskList: { mail: (input: Input) => handle(input) } }),
  })
})

test('a job keeps its text, time, key and attempts; flags and named queues need a decision', async () => {
  await using fixture = await createGraphileFixture()
  const payload = '{ "n":1.0,  "big":9007199254740993}'
  await fixture.sql(`select
    graphile_worker.add_job('mail', '${payload}', run_at => '2100-01-01Z', max_attempts => 3::smallint, job_key => 'k', priority => -2::smallint),
    graphile_worker.add_job('sweep', flags => '{slow}'),
    graphile_worker.add_job('ledger', queue_name => 'account')`)
  expect(reasons(await fixture.run())).toMatch(
    /ledger 1 .*--ignore order\nsweep 1 .*--ignore flags/,
  )
  const [row] = await fixture.sql('select id, payload::text from millrace.jobs')
  expect(row).toMatchObject({ payload })
  expect(await fixture.mill.jobs.get(String(row?.['id']))).toMatchObject({
    dueAt: new Date('2100-01-01'),
    failureLimit: 3,
    dedupKey: 'k',
    priority: 3,
  })
  expect(await fixture.run(fixture.module, '--ignore', 'flags')).toMatchObject({
    code: 0,
    moved: 2,
  })
})

test('a named queue becomes a group, which a job that is due next month does not block', async () => {
  await using fixture = await createGraphileFixture()
  const { mill } = fixture
  await fixture.sql(`select
    graphile_worker.add_job('debit', '"later"', 'a', '2100-01-01Z', job_key => 'k', priority => -2::smallint),
    graphile_worker.add_job('debit', '"a"', 'a'),
    graphile_worker.add_job('credit', '"a"', 'a'),
    graphile_worker.add_job('credit', '"b"', 'b')`)
  expect(await fixture.run(fixture.module)).toMatchObject({ code: 0, moved: 4 })
  expect((await mill.jobs.list({ dedupKey: 'k' }).page()).items).toMatchObject([
    { queue: 'accounts', group: 'a', dueAt: new Date('2100-01-01'), priority: 3 },
  ])

  const options = { input: typed<string>(), queue: 'accounts' }
  const debit = defineJob('debit', { ...options, limits: { perGroup: { concurrency: 1 } } })
  const kinds = [debit, defineJob('credit', options)]
  const first = await mill.claim({ kinds, limit: 10 })
  expect(first.map(({ input }) => input).toSorted()).toEqual(['a', 'b'])
  expect(await mill.claim({ kinds, limit: 10 })).toEqual([])
  for (const handle of first) await handle.complete()
  const [second] = await until(async () => {
    const handles = await mill.claim({ kinds, limit: 10 })
    return handles.length > 0 && handles
  })
  expect(second).toMatchObject({ input: 'a', group: 'a' })
  await second?.complete()
})

// It waits for graphile-worker's next full minute.
test.skipIf(isShortRun)(
  'an old worker no longer fires an imported item of its crontab',
  async () => {
    await using fixture = await createGraphileFixture()
    const crontab = '* * * * * mail ?fill=5m {n:1}\n* * * * * witness'
    const file = `${fixture.module}.crontab`
    await writeFile(file, crontab)
    await startWorker(fixture, { crontab, taskList: { other: ignore } })
    const [moved] = await until(async () => {
      const { code, schedules } = await fixture.run('--crontab', file, '--only', 'mail')
      return code === 0 && schedules
    })
    expect(await fixture.mill.schedules.list()).toMatchObject([
      { name: 'mail', catchUp: { all: 5 } },
    ])
    const fired = await until(
      async () => {
        const rows = await fixture.sql(
          `select distinct task_identifier from graphile_worker.jobs where run_at >= '${String(moved?.nextFireAt)}'`,
        )
        return rows.length > 0 && rows
      },
      { ms: 180_000, every: 500 },
    )
    expect(fired).toEqual([{ task_identifier: 'witness' }])
    expect((await fixture.run('--crontab', file, '--only', 'mail')).schedules).toEqual([])
  },
)

test.each([
  '*/2 * *',
  '1-31 * 1',
  '13 * 5',
  '13 * 1-7',
  '*/10 */5 */2',
  '* * 5-7',
  '*/1 * 0',
  '*/7,3 * *',
])('the days "%s" are the same for both', (days) => {
  const line = `0 0 ${days} task`
  const [{ match }] = graphile.parseCrontab(line)
  const timing = readTiming({ cron: unambiguousCron(parseCrontab(line)[0]?.cron ?? '') })
  const year = Array.from({ length: 365 }, (_, day) => new Date(Date.UTC(2030, 0, day + 1)))
  expect(year.filter((at) => boundaryAfter(timing, at.getTime() - 1, 0) === at.getTime())).toEqual(
    year.filter((at) =>
      match({
        min: 0,
        hour: 0,
        date: at.getUTCDate(),
        month: at.getUTCMonth() + 1,
        dow: at.getUTCDay(),
      }),
    ),
  )
})
