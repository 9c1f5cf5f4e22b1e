import { expect, test } from 'vitest'
import {
  CallFailedError,
  ClosedError,
  defineHandlers,
  GiveUp,
  JsonText,
  StepFailedError,
  StepNotReachedError,
  UnknownJobError,
  WaitTimeoutError,
} from 'millrace'
import { testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { gate } from '../support/gate.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { watchStatements } from '../support/statements.ts'
import { until } from '../support/until.ts'
import { startFlow, child, endOf, fail, flow, workOn, workOnChildren } from './flows.ts'

const UNKNOWN = '01ARZ3NDEKTSV4RRFFQ69G5FAV'
const caught = (error: unknown) => error

test('the result of a step arrives while the job is running, and also after its end', async () => {
  await using t = await setup()
  await using web = await setup({ schema: t.schema, documents: 'text' })
  using rest = gate()
  const { id } = await t.mill.enqueue(flow)
  const waited = t.mill.jobs.waitForStep(id, 'reserve')
  await workOn(t.mill, async (run) => {
    await run.step('reserve', () => ({ seat: 7 }))
    await run.step('rest', () => rest.enter('rest'))
  })
  expect(await waited).toEqual({ seat: 7 })
  expect(await t.mill.jobs.get(id)).toMatchObject({ state: 'running' })
  rest.open()
  await endOf(t, id)
  expect(await t.mill.jobs.waitForStep(id, 'rest')).toBeUndefined()
  expect(await web.mill.jobs.waitForStep(id, 'reserve')).toEqual(new JsonText('{"seat":7}'))
})

test('a step is found by its new name and by its old one', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const { jobs } = t.mill
  const id = await startFlow(t.mill, async (run) => {
    await run.step('new', () => 1, { renamedFrom: 'old' })
    await run.step('before', () => 2)
  })
  expect(await jobs.waitForStep(id, 'old')).toBe(1)
  expect(await jobs.waitForStep(id, 'new')).toBe(1)
  expect(await jobs.waitForStep(id, 'after', { renamedFrom: 'before' })).toBe(2)
})

test(
  'a failed attempt does not end the wait, but a failed step, call or wait for a signal does',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    await workOnChildren(t.mill, () => fail(new GiveUp('zero')))
    const id = await startFlow(t.mill, async (run) => {
      await run.step('flaky', () => run.number > 1 || fail())
      await run.step('ship', () => fail(new GiveUp('no van'))).catch(caught)
      await run.call(child, 0, { name: 'pack' }).catch(caught)
      await run.waitFor('go', { timeout: 0 }).catch(caught)
      await run.waitFor('other')
    })
    const [flaky, ship, pack, go] = await Promise.all(
      ['flaky', 'ship', 'pack', 'go'].map((name) =>
        t.mill.jobs.waitForStep(id, name).catch(caught),
      ),
    )
    expect(flaky).toBe(true)
    expect(ship).toBeInstanceOf(StepFailedError)
    expect(ship).toMatchObject({ step: 'ship', cause: { message: 'no van' }, inDoubt: false })
    expect(pack).toBeInstanceOf(CallFailedError)
    expect(pack).toMatchObject({ kind: 'child', state: 'dead', cause: { message: 'zero' } })
    expect(go).toMatchObject({ code: 'STEP_FAILED', message: expect.stringContaining('no signal') })
  },
)

test(
  'if the job ends without the step, the error lists its steps',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const id = await startFlow(t.mill, async (run) => {
      for (let n = 30; n > 0; n -= 1) await run.step(`s${n}`, () => n)
    })
    await t.sql.query(
      `insert into steps (job_id, name, type, outcome, started_at, start_order, run, is_starting)
     values ($1, '', 'step', 'completed', now(), 0, 1, false), ($1, 'forgotten', 'step', 'waiting', now(), 0, 1, false)`,
      [id],
    )
    const waited = t.mill.jobs.waitForStep(id, 'typo')
    await expect(waited).rejects.toThrow(StepNotReachedError)
    await expect(waited).rejects.toMatchObject({ id, step: 'typo', state: 'completed' })
    await expect(waited).rejects.toThrow(/Its steps are "s30", "s29", .*"s11", …\./)
  },
)

test(
  'a cancel ends the wait, and a job without a record is unknown',
  { tags: ['slow'] },
  async () => {
    await using t = await setup()
    const { jobs } = t.mill
    const { id } = await t.mill.enqueue(flow)
    const waited = jobs.waitForStep(id, 'a').catch(caught)
    await jobs.cancel(id)
    expect(String(await waited)).toMatch(/is cancelled.*It has no steps/)
    await expect(jobs.waitForStep(UNKNOWN, 'a')).rejects.toThrow(UnknownJobError)
  },
)

test('a timeout, a signal and closing the client end the wait', { tags: ['slow'] }, async () => {
  await using t = await manualSetup()
  const { jobs } = t.mill
  const { id } = await t.mill.enqueue(flow)
  using statements = watchStatements(t.schema)
  const stop = new AbortController()
  const [timed, aborted, closed] = [{ timeout: 5_000 }, { signal: stop.signal }, {}].map(
    (options) => jobs.waitForStep(id, 'a', options).catch(caught),
  )
  await until(() => statements.count('awaited_steps') > 1)
  t.clock.advance(5_000)
  expect(await timed).toBeInstanceOf(WaitTimeoutError)
  expect(await timed).toMatchObject({ id, timeoutMs: 5_000, message: expect.stringMatching('"a"') })
  stop.abort('enough')
  expect(await aborted).toBe('enough')
  await t.mill.close()
  expect(await closed).toBeInstanceOf(ClosedError)
})

test('invalid arguments are rejected before any statement', { tags: ['slow'] }, async () => {
  await using t = await setup()
  const { waitForStep } = t.mill.jobs
  using statements = watchStatements(t.schema)
  await expect(waitForStep('7', 'a')).rejects.toThrow(/"7".*enqueue/)
  await expect(waitForStep(UNKNOWN, '')).rejects.toThrow('step name')
  await expect(waitForStep(UNKNOWN, 'a', { renamedFrom: '' })).rejects.toThrow('step name')
  await expect(waitForStep(UNKNOWN, 'a', { timeout: -1 })).rejects.toThrow('timeout')
  // @ts-expect-error -- no such option
  await expect(waitForStep(UNKNOWN, 'a', { within: 1 })).rejects.toThrow('within')
  expect(statements.count('awaited_steps')).toBe(0)
})

test(
  'concurrent waits share statements, and poll at least every 250 ms',
  { tags: ['slow'] },
  async () => {
    await using t = await manualSetup({ wake: 'poll' })
    const { mill, clock, sql } = t
    const jobs = await mill.enqueueMany(flow, Array.from<undefined>({ length: 100 }))
    const timers = clock.timers
    using statements = watchStatements(t.schema)
    const waits = jobs.map(({ id }) => mill.jobs.waitForStep(id, 'a'))
    for (let poll = 0; poll < 35; poll += 1) {
      await until(() => clock.timers === timers + 1)
      const before = statements.count('awaited_steps')
      clock.advance(poll < 5 ? 40 : 250)
      await until(() => statements.count('awaited_steps') > before)
    }
    await until(() => clock.timers === timers + 1)
    await sql.query(
      `insert into steps (job_id, name, type, outcome, started_at, start_order, run, is_starting, value)
     select id, 'a', 'step', 'completed', now(), 1, 1, false, to_json(id) from jobs`,
    )
    clock.advance(250)
    expect(await Promise.all(waits)).toEqual(jobs.map(({ id }) => id))
    expect(statements.count('awaited_steps')).toBeLessThan(45)
  },
)

test(
  'in the testing kit a drain ends a wait that started before it',
  { tags: ['slow'] },
  async () => {
    await using mill = await testMill({ database: await poolOfFile() })
    const handlers = defineHandlers().handle(flow, async (_input, run) => {
      await run.step('reserve', () => 7)
      await run.waitFor('go')
    })
    const { id } = await mill.enqueue(flow)
    const waited = mill.jobs.waitForStep(id, 'reserve')
    await mill.drain(handlers)
    expect(await waited).toBe(7)
  },
)
