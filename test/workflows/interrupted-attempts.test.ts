import { expect, test } from 'vitest'
import { defineJob, StepFailedError, typed } from 'millrace'
import { untilBlocked } from '../support/blocked.ts'
import { manualSetup, setup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { slowUnless } from '../support/tags.ts'
import { until } from '../support/until.ts'
import { startFlow, endOf, fail, flow, workOn, stepsOf } from './flows.ts'
import type { FlowHandler } from './flows.ts'

const fixed = (base: number, failures: number) =>
  ({ failures, backoff: { type: 'fixed', base, jitter: 0 } }) as const
const hang = () => new Promise<never>(() => undefined)
const inDoubt = (error: unknown) => error instanceof StepFailedError && { inDoubt: error.inDoubt }

async function loseWorker(t: ManualSetup, handler: FlowHandler): Promise<void> {
  await t.sql.query(
    `update leases set worker = 'gone', lease_ends_at = lease_ends_at - interval '90s'`,
  )
  await workOn(t.mill, handler)
}

/** Moves the clock only between runs, so that none times out. */
async function endBetweenRuns(t: ManualSetup, id: string): Promise<unknown> {
  using claims = watchStatements(t.schema, 'claim')
  await until(async () => {
    const job = await t.mill.jobs.get(id)
    // A worker whose claim is in flight would sleep from the new time.
    await claims.quiet(5)
    if (job?.state === 'pending') t.clock.leap(Math.max(0, job.dueAt.getTime() - t.clock.now()))
    return job !== null && 'finishedAt' in job
  })
  return await endOf(t, id)
}

/** A step whose first attempt hangs, and whose later ones throw. */
function hangsOnce(failures: number, first: (signal: AbortSignal) => Promise<never> = hang) {
  const attempts = new Map<string, number[]>()
  const handler: FlowHandler = (run) =>
    run
      .step(
        'ship',
        (_key, { attempt, signal }) => {
          attempts.set(run.id, [...(attempts.get(run.id) ?? []), attempt])
          return attempts.get(run.id)?.length === 1 ? first(signal) : fail()
        },
        { retry: fixed(1, failures) },
      )
      .catch(inDoubt)
  return { attempts, handler }
}

for (const [failures, expected] of [
  [2, [1, 1, 2]],
  [1, [1]],
] as const) {
  test(
    `after a crash that is not charged to the job, a step with ${failures} failures is in doubt`,
    slowUnless(failures === 2),
    async () => {
      await using t = await manualSetup()
      const { attempts, handler } = hangsOnce(failures)
      const ids = [await startFlow(t.mill, handler), (await t.mill.enqueue(flow)).id]
      await until(() => (t.clock.advance(10), attempts.size === 2))
      await loseWorker(t, handler)

      for (const id of ids) {
        expect(await endOf(t, id)).toEqual({ inDoubt: true })
        expect(attempts.get(id)).toEqual(expected)
      }
    },
  )
}

for (const [how, first] of [
  ['ignores', hang],
  [
    'obeys',
    (signal: AbortSignal) =>
      new Promise<never>((_, reject) =>
        signal.addEventListener('abort', () => reject(signal.reason)),
      ),
  ],
] as const) {
  test(
    `an attempt that ${how} a shutdown is in doubt, and is not counted`,
    slowUnless(how === 'obeys'),
    async () => {
      await using t = await setup()
      const { attempts, handler } = hangsOnce(2, first)
      const worker = await workOn(t.mill, handler)
      const { id } = await t.mill.enqueue(flow)
      await until(() => attempts.size)
      await worker.stop()
      await workOn(t.mill, handler)

      expect(await endOf(t, id)).toEqual({ inDoubt: true })
      expect(attempts.get(id)).toEqual([1, 1, 2])
    },
  )
}

test('a step stays in doubt after a manual retry', { tags: ['slow'] }, async () => {
  await using t = await setup()
  let isRetried = false
  const id = await startFlow(t.mill, (run) =>
    run
      .step('ship', () => (isRetried ? fail() : hang()), { timeout: 20, retry: fixed(1, 1) })
      .catch((error: unknown) => (isRetried ? inDoubt(error) : Promise.reject(error))),
  )
  expect(await endOf(t, id)).toMatch(/^dead/)
  isRetried = true
  await t.mill.jobs.retry(id)
  expect(await endOf(t, id)).toEqual({ inDoubt: true })
})

test(
  'the timeout of a run counts only for the step that it interrupts',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const attempts: number[] = []
    const id = await startFlow(
      t.mill,
      (run) =>
        Promise.all([
          run.step('hangs', hang, { retry: { failures: 1 } }).catch(inDoubt),
          run.step('flaky', (_key, { attempt }) => attempts.push(attempt) > 2 || fail(), {
            retry: fixed(30_000, 8),
          }),
        ]),
      { timeout: '2s' },
    )
    await until(async () => (await t.sql.query('select from steps')).rowCount === 2)
    t.clock.advance(2_000)

    expect(await endBetweenRuns(t, id)).toEqual([{ inDoubt: true }, true])
    expect(attempts).toEqual([1, 2, 3])
  },
)

test(
  'backoffs in place do not make the run time out, so the step reaches its own limit',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const attempts: number[] = []
    const id = await startFlow(
      t.mill,
      (run) =>
        run
          .step('ship', (_key, { attempt }) => attempts.push(attempt) && fail(), {
            retry: fixed(3_000, 5),
          })
          .catch(() => 'refunded'),
      { timeout: '4s', retry: fixed(1, 2) },
    )
    expect(await endBetweenRuns(t, id)).toBe('refunded')
    expect(attempts).toEqual([1, 2, 3, 4, 5])
  },
)

test(
  'errors outside of steps and failures of a step are counted separately',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const attempts: number[] = []
    const id = await startFlow(t.mill, (run) => {
      if (run.number === 1 || run.number === 4) fail()
      return run
        .step('poll', (_key, { attempt }) => attempts.push(attempt) && fail(), {
          retry: fixed(100_000, 4),
        })
        .catch(inDoubt)
    })
    expect(await endBetweenRuns(t, id)).toEqual({ inDoubt: false })
    expect(attempts).toEqual([1, 2, 3, 4])
  },
)

test(
  'a step that had lost a race when its worker crashed is not called again',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup()
    const calls: string[] = []
    const handler: FlowHandler = async (run) => {
      await Promise.race([
        run.step('card', () => calls.push('card') && hang()),
        run.step('deadline', () => 1),
      ])
      return run.step('debit', () => calls.push('debit') > 2 || hang())
    }
    const id = await startFlow(t.mill, handler)
    await until(() => calls.length === 2)
    await loseWorker(t, handler)

    expect(await endOf(t, id)).toBe(true)
    expect(calls).toEqual(['card', 'debit', 'debit'])
  },
)

test(
  'a new input replaces the backoff and the failures of a step',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const sync = defineJob('sync', {
      input: typed<number>(),
      dedup: { key: 'key', scope: 'pending' },
      retry: fixed(3_600_000, 3),
    })
    await t.mill
      .worker()
      .handle(sync, (input, run) => run.step('push', () => input === 2 || fail()))
      .start()
    const { id } = await t.mill.enqueue(sync, 1)
    await until(
      async () => (await t.sql.query(`select from ready where reason = 'retry'`)).rowCount,
    )
    await t.mill.enqueue(sync, 2)

    expect(await t.mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
    expect((await t.mill.jobs.steps(id).page()).items[0]?.failures).toBeUndefined()
  },
)

test('a shutdown releases a run only after the result of its step is written', async () => {
  await using t = await manualSetup()
  const other = await t.session()
  await other.query('begin; lock table steps in exclusive mode')
  let isShipped = false
  const worker = await workOn(t.mill, (run) => run.step('ship', () => (isShipped = true)))
  const { id } = await t.mill.enqueue(flow)
  // The worker's maintenance may wait for the table too.
  await until(() => isShipped)
  await untilBlocked(t.sql)
  const stopped = worker.stop()
  // Time for a release that does not wait.
  await t.sql.query('select pg_sleep(0.2)')
  await other.query('commit')
  await stopped

  expect(await stepsOf(t.sql, id)).toEqual(['ship completed'])
})
