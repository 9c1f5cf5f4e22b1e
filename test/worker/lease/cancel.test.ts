import { expect, test } from 'vitest'
import { CancelledError, defineJob, LeaseLostError, typed } from '../../../src/index.ts'
import type { Run } from '../../../src/index.ts'
import { manualReplicas } from '../../limits/replicas.ts'
import { manualSetup, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import { watchStatements } from '../../support/statements.ts'
import { until } from '../../support/until.ts'

const visit = defineJob('visit', { input: typed<string>() })
const LISTENER_OR_NOT = [{ wake: 'listen' }, { wake: 'poll' }] as const

interface StartedRun {
  readonly id: string
  /** Why its signal aborted. */
  readonly aborted: Promise<{ readonly reason: unknown }>
}

/** A run that continues until its signal aborts. */
async function startRun({ mill }: Setup): Promise<StartedRun> {
  let onAborted: ((aborted: { reason: unknown }) => void) | undefined
  let hasStarted = false
  const aborted = new Promise<{ reason: unknown }>((resolve) => {
    onAborted = resolve
  })
  const worker = mill.worker().handle(visit, async (_input, run: Run) => {
    hasStarted = true
    await new Promise<void>((resolve) => {
      run.signal.addEventListener('abort', () => resolve(), { once: true })
    })
    onAborted?.({ reason: run.signal.reason })
    run.signal.throwIfAborted()
  })
  const { id } = await mill.enqueue(visit, 'x')
  await worker.start()
  await until(() => hasStarted)
  return { id, aborted }
}

async function isListening({ sql }: Setup): Promise<boolean> {
  const { rows } = await sql.query(
    `select from pg_stat_activity
     where application_name = 'millrace listen' and state = 'idle' and datname = current_database()`,
  )
  return rows.length > 0
}

test.each(LISTENER_OR_NOT)(
  'a run is aborted within a second after another client cancelled it, with $wake',
  { tags: ['slow'] },
  async (options) => {
    await using bench = await manualReplicas(options)
    await using other = await setup({ schema: bench.schema })
    const { id, aborted } = await startRun(bench)
    if (options.wake === 'listen') await until(() => isListening(bench))
    await bench.idle()

    await other.mill.jobs.cancel(id, { by: 'ada' })
    if (options.wake === 'poll') await bench.pass(1_000)
    const { reason } = await aborted

    expect(reason).toBeInstanceOf(CancelledError)
    expect(reason).toMatchObject({ id, by: 'ada' })
    expect(await other.mill.jobs.wait(id)).toMatchObject({ state: 'cancelled', by: 'ada' })
  },
)

test.each(LISTENER_OR_NOT)(
  'a run whose job was cancelled by force is aborted as soon, with $wake',
  { tags: ['slow'] },
  async (options) => {
    await using bench = await manualReplicas(options)
    await using other = await setup({ schema: bench.schema })
    const { id, aborted } = await startRun(bench)
    if (options.wake === 'listen') await until(() => isListening(bench))
    await bench.idle()

    await other.mill.jobs.cancel(id, { force: true })
    if (options.wake === 'poll') await bench.pass(1_000)
    const { reason } = await aborted

    expect(reason).toBeInstanceOf(LeaseLostError)
    expect(await other.mill.jobs.get(id)).toMatchObject({ state: 'cancelled', run: 1 })
  },
)

test('when a job is cancelled by force, the log of the worker says who did it', async () => {
  await using bench = await setup()
  using logged = notices(bench.schema)
  const { id, aborted } = await startRun(bench)
  await bench.mill.jobs.cancel(id, { force: true, by: 'ada', why: 'it hangs' })
  await aborted
  await until(() => logged.messages.length > 0)
  expect(logged.messages).toEqual(['a run was cancelled by force; what it did is not recorded'])
  expect(logged.facts).toMatchObject([{ job: id, run: 1, by: 'ada', why: 'it hangs' }])
})

test(
  'a cancel whose notification was missed or never sent is found while the job runs',
  { tags: ['slow'] },
  async () => {
    await using bench = await manualSetup()
    using statements = watchStatements(bench.schema)
    const { id, aborted } = await startRun(bench)
    await until(() => isListening(bench))
    await statements.quiet()
    await bench.sql.query(
      `update leases set cancel_requested_at = now(), cancel_by = 'sql' where job_id = $1`,
      [id],
    )
    // It checks every ten seconds while the listener works.
    await until(() => {
      bench.clock.advance(1_000)
      return statements.count('cancelled_runs') > 0
    })
    expect((await aborted).reason).toMatchObject({ code: 'CANCELLED', by: 'sql' })
  },
)

test('runs that are not cancelled cost no queries while the worker listens for notifications', async () => {
  await using bench = await setup()
  const { mill } = bench
  let runs = 0
  const worker = mill.worker().handle(visit, () => {
    runs += 1
  })
  await worker.start()
  await until(() => isListening(bench))
  using statements = watchStatements(bench.schema)
  for (let n = 0; n < 50; n += 1) await mill.enqueue(visit, 'x')
  await until(() => runs === 50)
  await worker.stop()
  expect(statements.count('cancelled_runs')).toBeLessThan(3)
  expect(statements.count('announce_ends')).toBe(0)
})
