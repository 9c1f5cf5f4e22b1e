import { setTimeout as pause } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { Handler as JobHandler, Mill, Run } from '../../src/index.ts'
import { WRITE_INTERVAL_MS } from '../../src/worker/output/output-store.ts'
import { collect } from '../support/collect.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'

const report = defineJob('report', { input: typed<number>(), output: typed<string>() })
const page = defineJob('page')

type Handler = (round: number, run: Run<typeof report>) => ReturnType<JobHandler<typeof report>>

async function reportAfterCalls(run: Run<typeof report>, values: readonly number[]): Promise<void> {
  for (const [index, done] of values.entries()) {
    run.progress(done, 9)
    await run.call(page, undefined, { name: `page ${index}` })
  }
}

/** If a child ended sooner, its parent could continue in the same run, without a replay. */
async function untilSuspended(mill: Mill, parent: string): Promise<void> {
  await until(async () => (await mill.jobs.get(parent))?.state !== 'running')
}

const CASES: readonly (readonly [string, Handler, readonly number[]])[] = [
  ['a replay', (_, run) => reportAfterCalls(run, [0, 1, 2, 3]), [0, 1, 2, 3]],
  ['a lower value', (_, run) => reportAfterCalls(run, [5, 9, 1, 2]), [5, 9, 1, 2]],
  [
    'a report in a step',
    async (_, run) => {
      run.progress(0, 9)
      await run.step('load', () => run.progress(5, 9))
      await run.call(page, undefined)
    },
    [5],
  ],
  [
    'a restart',
    async (round, run) => {
      await reportAfterCalls(run, [1, 2])
      return round === 1 ? run.restart(2) : undefined
    },
    [1, 2, 1, 2],
  ],
  [
    'skipped steps',
    async (_, run) => (run.number === 1 ? reportAfterCalls(run, [5]) : run.progress(2, 9)),
    [5, 2],
  ],
]

for (const [title, handler, expected] of CASES) {
  const options = slowUnless(title === 'a replay' || title === 'a lower value')
  test(`readers get only new progress of a workflow with ${title}`, options, async () => {
    await using t = await setup()
    // A reader may miss a value that is replaced quickly.
    await t.sql.query(`
      create table reports (id serial, done int);
      create function record_report() returns trigger language plpgsql set search_path from current
        as $$ begin insert into reports (done) values ((new.content::json ->> 'done')::int); return null; end $$;
      create trigger record_report after insert or update on outputs
        for each row when (new.position = 0) execute function record_report()`)
    const { id } = await t.mill.enqueue(report, 1)
    await t.mill
      .worker()
      .handle(page, () => untilSuspended(t.mill, id))
      .handle(report, handler)
      .start()
    const events = await collect(t.mill.jobs.follow(id))
    expect(events.at(-1)).toMatchObject({ state: 'completed', progress: { done: expected.at(-1) } })
    const { rows } = await t.sql.query('select done from reports order by id')
    const changes = rows.map(({ done }) => done).filter((done, i, all) => done !== all[i - 1])
    // The first two reports of a run may share one write.
    expect(changes[0] === 0 && expected[0] !== 0 ? changes.slice(1) : changes).toEqual(expected)
  })
}

for (const isReplayed of [true, false]) {
  const title = isReplayed ? 'that a replay has passed' : 'of a run that skips its recorded steps'
  test(`jobs.get shows the progress ${title}`, async () => {
    await using t = await manualSetup()
    using finish = gate()
    const { id } = await t.mill.enqueue(report, 1)
    await t.mill
      .worker()
      .handle(page, () => untilSuspended(t.mill, id))
      .handle(report, async (_, run) => {
        if (run.number === 1 || isReplayed) {
          run.progress(3, 9)
          await run.step('load', () => undefined)
          await run.call(page, undefined)
        } else run.progress(4, 9)
        await finish.enter('last run')
      })
      .start()
    await until(async () => {
      t.clock.advance(250)
      const { rows } = await t.sql.query('select from leases where job_id = $1 and run > 1', [id])
      const job = await t.mill.jobs.get(id)
      return (
        rows.length > 0 && job?.state === 'running' && job.progress?.done === (isReplayed ? 3 : 4)
      )
    })
    expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running' })
    finish.open()
  })
}

test('a slow replay does not move the progress back', async () => {
  await using t = await manualSetup()
  using loading = gate()
  const { id } = await t.mill.enqueue(report, 1)
  await t.mill
    .worker()
    .handle(page, () => untilSuspended(t.mill, id))
    .handle(report, async (_, run) => {
      run.progress(0, 9)
      if (run.number > 1) await loading.enter('replay')
      await run.step('load', () => run.progress(3, 9))
      await run.call(page, undefined)
    })
    .start()
  await until(() => {
    t.clock.advance(250)
    return loading.now === 1
  })
  t.clock.advance(2_000)
  await pause(10 * WRITE_INTERVAL_MS)
  const { rows } = await t.sql.query(
    'select content from outputs where job_id = $1 and position = 0',
    [id],
  )
  expect(JSON.parse(rows[0].content)).toMatchObject({ done: 3 })
  loading.open()
})
