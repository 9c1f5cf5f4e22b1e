import { once } from 'node:events'
import { expect, test } from 'vitest'
import { defineJob, GiveUp } from '../../src/index.ts'
import type { Run } from '../../src/index.ts'
import { gate } from '../support/gate.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'

const copy = defineJob('copy', { carry: { row: 0 }, retry: { failures: 1 } })
const mail = defineJob('mail')
type Work = (run: Run<typeof copy>, aborted: () => Promise<unknown>) => Promise<unknown>

/** Lets the grace period of a default worker end while `work` waits for the abort. */
async function outlastGrace({ mill, clock }: ManualSetup, work: Work) {
  const { id } = await mill.enqueue(copy)
  let signal: AbortSignal | undefined
  const worker = mill.worker().handle(copy, async (_, run) => {
    await work(run, () => once((signal = run.signal), 'abort'))
  })
  await worker.start()
  await until(() => signal)
  const stopped = worker.stop()
  clock.advance(24_999)
  expect(signal?.aborted).toBe(false)
  clock.advance(1)
  await stopped
  return mill.jobs.get(id)
}

test.each<[string, (run: Run<typeof copy>) => unknown]>([
  ['a pause', (run) => run.pause({ for: '1ms' })],
  ['a checkpoint', (run) => run.checkpoint()],
  ['a checkpoint that is not awaited', (run) => void run.checkpoint()],
])('%s after the grace period keeps the carry', async (_title, save) => {
  await using bench = await manualSetup()
  const job = await outlastGrace(bench, async (run, aborted) => {
    await aborted()
    // The handler finishes its current row first.
    await bench.sql.query('select')
    run.carry.row = 7
    await save(run)
  })
  expect(job).toMatchObject({ state: 'pending', failures: 0, carry: { row: 7 } })
})

test('a handler that returns at the abort keeps no carry, which may be ahead of a buffered write', async () => {
  await using bench = await manualSetup()
  const job = await outlastGrace(bench, async (run, aborted) => {
    run.carry.row = 3
    await aborted()
  })
  expect(job).toMatchObject({ state: 'pending', failures: 0 })
  expect(job?.carry).not.toEqual({ row: 3 })
})

for (const [title, work] of [
  ['a result', (_run, aborted) => aborted()],
  [
    'a follow-up',
    (run, aborted) => aborted().then(() => run.enqueue(mail, undefined, { name: 'mail' })),
  ],
  ['a restart', (run, aborted) => aborted().then(() => run.restart())],
  ['GiveUp', (_run, aborted) => aborted().then(() => Promise.reject(new GiveUp('cut short')))],
  [
    'a final transaction',
    (run, aborted) => aborted().then(() => run.transaction((tx) => tx.enqueue(mail))),
  ],
  ['a step', (run, aborted) => run.step('copy', async () => void (await aborted()))],
  [
    'the GiveUp of a step',
    (run, aborted) =>
      run.step('copy', () => aborted().then(() => Promise.reject(new GiveUp('no')))),
  ],
  [
    'a transaction step',
    (run, aborted) =>
      run.transaction('copy', async (tx) => {
        await aborted()
        await tx.enqueue(mail)
      }),
  ],
  ['a handler that continues', (_run, aborted) => aborted().then(() => new Promise(() => {}))],
] satisfies [string, Work][]) {
  test(
    `${title} after the grace period does not count, and the job is released`,
    slowUnless(['a result', 'GiveUp', 'a step', 'a final transaction'].includes(title)),
    async () => {
      await using bench = await manualSetup()
      const { sql } = bench
      expect(await outlastGrace(bench, work)).toMatchObject({
        state: 'pending',
        failures: 0,
        run: 1,
      })
      expect((await sql.query('select outcome from timeline where run = 1')).rows).toEqual([
        { outcome: 'released' },
      ])
      expect((await sql.query('select kind from jobs')).rows).toEqual([{ kind: 'copy' }])
      expect((await sql.query("select name from steps where outcome <> 'waiting'")).rows).toEqual(
        [],
      )
    },
  )
}

test('a stop logs the jobs that it waits for', async () => {
  const lines: object[] = []
  const info = (facts: object, message: string) => void lines.push({ ...facts, message })
  await using bench = await manualSetup({ logger: { info, debug() {}, warn() {}, error() {} } })
  using runs = gate()
  await bench.mill.enqueueMany(mail, [undefined, undefined])
  const worker = bench.mill.worker().handle(mail, () => runs.enter(''))
  await worker.start()
  await until(() => runs.now === 2)
  const stopped = worker.stop()
  expect(lines.at(-1)).toMatchObject({
    message: 'a worker waits for its running jobs',
    jobs: 2,
    kinds: ['mail'],
    graceMs: 25_000,
  })
  runs.open()
  await stopped
})
