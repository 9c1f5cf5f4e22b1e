import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { defineJob, typed } from '../../../src/index.ts'
import type { EnqueueOptions } from '../../../src/index.ts'
import { gate } from '../../support/gate.ts'
import { assertRunsRecordedOnce, manualSetup, countRows } from '../../support/mill.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const render = defineJob('render', { input: typed<number>() })
const mail = defineJob('mail', { queue: 'mail' })
const range = (length: number): number[] => Array.from({ length }, (_, index) => index)

test.each([
  ['a kind', {}, { concurrency: 2 }],
  ['a queue', { queues: { default: 2 } }, {}],
])(
  'short jobs of %s with a limit are prefetched, keep their order and never exceed it',
  { tags: ['slow'] },
  async (_what, workerOptions, kindOptions) => {
    await using t = await manualSetup()
    await t.mill.enqueueMany(render, range(600))
    using sent = watchStatements(t.schema)
    const order: number[] = []
    let [running, max] = [0, 0]
    const handler = async (n: number): Promise<void> => {
      order.push(n)
      max = Math.max(max, (running += 1))
      await nextTurn()
      running -= 1
    }
    await t.mill.worker(workerOptions).handle(render, handler, kindOptions).start()
    await until(() => order.length === 600)
    expect([max, order]).toEqual([2, range(600)])
    expect(sent.count('claim_jobs_within_caps')).toBeGreaterThan(0)
    expect(sent.count('claim_jobs_within_caps')).toBeLessThan(30)
  },
)

async function withHungRuns(optionsOf: (n: number) => EnqueueOptions) {
  const t = await manualSetup()
  const runs = gate()
  await t.mill.enqueueMany(render, range(100), optionsOf)
  const worker = t.mill
    .worker({ concurrency: 3 })
    .handle(render, (n) => (n < 10 ? undefined : runs.enter(String(n))), { concurrency: 2 })
    .handle(mail, () => undefined)
  await worker.start()
  await until(() => runs.now === 2)
  return { t, runs, worker }
}

test('jobs that wait for the limit of their kind leave the other slots free, and go back unstarted', async () => {
  const { t, runs, worker } = await withHungRuns(() => ({}))
  await using _t = t
  using _runs = runs
  await until(async () => (await countRows(t.sql, t.schema)).leases > 3)

  const { id } = await t.mill.enqueue(mail)
  await until(async () => (await t.mill.jobs.get(id))?.state === 'completed')
  await until(async () => {
    t.clock.advance(500)
    return (await countRows(t.sql, t.schema)).leases === 2
  })

  runs.open()
  await worker.stop()
  expect(runs.peak).toBe(2)
  await assertRunsRecordedOnce(t.sql, t.schema)
})

test(
  'an at-most-once job is not claimed to wait for the limit of its kind',
  { tags: ['slow'] },
  async () => {
    const { t, runs } = await withHungRuns((n) =>
      n === 12 ? { retry: { failures: 1, crashes: 1 } } : {},
    )
    await using _t = t
    using _runs = runs
    using sent = watchStatements(t.schema)
    await sent.quiet()
    // A job that was returned would have the reason `release`.
    const { rows } = await t.sql.query(
      'select count(*)::int as jobs, count(reason)::int as returned from ready',
    )
    expect(rows).toEqual([{ jobs: 88, returned: 0 }])
  },
)
