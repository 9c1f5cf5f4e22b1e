// @module-tag slow
import { expect, test } from 'vitest'
import { createJobEvents } from '../../src/core/contracts/job-events.ts'
import { createManualClock } from '../../src/core/time/manual-clock.ts'
import { defineJob, GiveUp, typed } from '../../src/index.ts'
import { createFailureNotices } from '../../src/telemetry/failures.ts'
import { logNotices } from '../../src/telemetry/logger.ts'
import { manualSetup, setup } from '../support/mill.ts'
import { until } from '../support/until.ts'

const visit = defineJob('visit', {
  input: typed<string>(),
  retry: { failures: 2, backoff: { type: 'fixed', base: '20ms' } },
})

/** A logger that records its messages, except those at `info`. */
function createRecordingLogger() {
  const lines: { readonly level: string; readonly message: string; readonly facts: object }[] = []
  const at = (level: string) => (facts: object, message: string) =>
    void lines.push({ level, message, facts })
  return { lines, error: at('error'), warn: at('warn'), info() {}, debug: at('debug') }
}

test('each failure is logged with its job, the next step and where it was thrown, and a dead job as an error', async () => {
  const logger = createRecordingLogger()
  await using t = await setup({ logger })
  const worker = t.mill.worker().handle(visit, (name) => {
    if (name === 'hopeless') throw new GiveUp('there is no use')
    throw new ReferenceError('sned is not defined')
  })
  await worker.start()
  const { id } = await t.mill.enqueue(visit, 'x')
  await t.mill.jobs.wait(id)
  const other = await t.mill.enqueue(visit, 'hopeless')
  await t.mill.jobs.wait(other.id)
  await until(() => logger.lines.length === 3)
  const facts = { job: id, kind: 'visit', queue: 'default', worker: worker.id }
  const thrown = {
    error: 'ReferenceError: sned is not defined',
    stack: expect.stringMatching(/^ReferenceError: sned is not defined\n +at .*failures\.test\.ts/),
    schema: t.schema,
  }
  expect(logger.lines).toEqual([
    {
      level: 'warn',
      message: expect.stringMatching(/^a run failed; the job runs again (in \d+ms|at once)$/),
      facts: { ...facts, run: 1, ...thrown },
    },
    {
      level: 'error',
      message: 'a job is dead: it has reached its limit of failures or crashes',
      facts: { ...facts, run: 2, ...thrown },
    },
    {
      level: 'error',
      message: 'a job is dead: its handler gave up',
      facts: expect.objectContaining({ job: other.id, error: 'GiveUp: there is no use' }),
    },
  ])
})

test('a workflow that dies of a failed child does not blame its own limit', async () => {
  const logger = createRecordingLogger()
  await using t = await setup({ logger })
  const trip = defineJob('trip')
  const worker = t.mill
    .worker()
    .handle(visit, () => Promise.reject(new GiveUp('closed')))
    .handle(trip, (_input, run) => run.call(visit, 'x'))
  await worker.start()
  await t.mill.enqueue(trip)
  await until(() => logger.lines.length === 2)
  expect(logger.lines).toContainEqual({
    level: 'error',
    message: 'a job is dead: a step, wait or child job has failed',
    facts: expect.objectContaining({ kind: 'trip' }),
  })
})

test('a run whose worker died and an expired job are logged, too', async () => {
  const logger = createRecordingLogger()
  await using t = await manualSetup({ logger })
  const lost = await t.mill.enqueue(visit, 'lost')
  await t.mill.claim({ kinds: [visit], lease: '10s' })
  const late = await t.mill.enqueue(visit, 'late', { queue: 'nobody', expires: '5s' })
  await using worker = t.mill.worker().handle(visit, () => undefined)
  t.clock.advance(60_000)
  await worker.start()
  await until(() => {
    t.clock.advance(1_000)
    return logger.lines.length >= 2
  })
  expect(logger.lines).toContainEqual({
    level: 'warn',
    message: expect.stringMatching(/^a run lost its worker; the job runs again /),
    facts: expect.objectContaining({ job: lost.id, run: 1 }),
  })
  expect(logger.lines.find(({ level }) => level === 'warn')?.facts).not.toHaveProperty('stack')
  expect(logger.lines).toContainEqual({
    level: 'error',
    message: 'a job is dead: it expired before it ran',
    facts: expect.objectContaining({ job: late.id }),
  })
})

test('of thousands of identical failures only a few are logged, followed by a count', () => {
  const origin = { schema: 'a', prefix: '' }
  const logger = createRecordingLogger()
  const stop = logNotices(origin, logger)
  const clock = createManualClock(0)
  const events = createJobEvents(origin, clock.now)
  const notices = createFailureNotices({ continueCommand: String, origin, clock, events })
  const fail = (id: string, line: number): void => {
    const stack = `Error: no answer for ${id}\n    at send (mail.js:${line}:1)`
    const error = JSON.stringify({ name: 'Error', message: `no answer for ${id}`, stack })
    const update = { delay_ms: 1_000, error }
    events.emit('retried', { id, kind: 'mail', queue: 'default', run: 1, worker: 'w', update })
  }
  for (let index = 0; index < 5_000; index += 1) fail(String(index), 7)
  expect(logger.lines).toHaveLength(5)
  fail('another', 8)
  expect(logger.lines.at(-1)?.facts).toMatchObject({ job: 'another' })
  clock.advance(10_000)
  expect(logger.lines).toHaveLength(7)
  expect(logger.lines.at(-1)).toEqual({
    level: 'warn',
    message: 'more runs failed in the same way',
    facts: expect.objectContaining({ leftOut: 4_995, kind: 'mail', job: '4999' }),
  })
  for (let index = 0; index < 7; index += 1) fail(String(index), 7)
  notices.close()
  stop()
  expect(logger.lines.at(-1)?.facts).toMatchObject({ leftOut: 2 })
  expect(clock.timers).toBe(0)
})

test('a refusal is logged after any number of failures with its error', () => {
  const origin = { schema: 'a', prefix: '' }
  const logger = createRecordingLogger()
  const stop = logNotices(origin, logger)
  const clock = createManualClock(0)
  const events = createJobEvents(origin, clock.now)
  const notices = createFailureNotices({ continueCommand: String, origin, clock, events })
  const fail = (fields: object): void => {
    const update = { error: JSON.stringify({ name: 'Error', message: 'a bad zone', ...fields }) }
    events.emit('retried', { id: 'a', kind: 'mail', queue: 'default', run: 1, worker: 'w', update })
  }
  for (let index = 0; index < 8; index += 1) fail({})
  fail({ refusal: { code: 'ambiguous-timezone', isRepeatable: true } })
  expect(logger.lines.at(-1)?.message).toContain('refused (ambiguous-timezone)')
  notices.close()
  stop()
})
