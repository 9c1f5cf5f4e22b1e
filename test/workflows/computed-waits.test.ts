import { expect, test } from 'vitest'
import { defineHandlers, WaitTimeoutError } from 'millrace'
import type { DurationInput, Run, TimeInput } from 'millrace'
import { runHandler, testMill } from 'millrace/testing'
import { poolOfFile } from '../support/file-database.ts'
import { deploys } from './deploys.ts'
import { flow } from './flows.ts'
import type { Flow } from './flows.ts'

const ENDED = [expect.stringContaining('WaitTimeoutError'), null]

async function waitThreeTimes(
  run: Run<Flow>,
  timeout: DurationInput | TimeInput,
): Promise<unknown[]> {
  const [, ...results] = await Promise.all([
    run.sleep('sleep', timeout),
    run.waitFor('go', { timeout }).catch(String),
    run.receive('receive', ['other'], { timeout }),
  ])
  return results
}

test.each([-1.5, 0.5])('waits accept %d ms', async (ms) => {
  await using t = await deploys()
  expect(await t.run((run) => waitThreeTimes(run, ms))).toEqual(ENDED)
})

const now = new Date('2030-01-01T00:00Z')
const deadline = new Date('2030-01-03T00:00Z')
const instant = Temporal.Instant.from(deadline.toISOString())

test.each([deadline, instant, instant.toZonedDateTimeISO('Asia/Tokyo')])(
  'waits end at the time %s, although a replay passes another one',
  async (time) => {
    await using mill = await testMill({ database: await poolOfFile(), now })
    const handlers = defineHandlers().handle(flow, (_input, run) =>
      waitThreeTimes(run, run.number === 1 ? time : new Date('2100-01-01')),
    )
    const { id } = await mill.enqueue(flow)
    await mill.drain(handlers, { for: '47h' })
    const open = { outcome: 'waiting', until: deadline }
    expect(await Array.fromAsync(mill.jobs.steps(id))).toMatchObject([open, open, open])
    await mill.drain(handlers, { for: '1h' })
    const result = [expect.stringContaining('did not arrive by 2030-01-03T00:00:00.000Z'), null]
    expect(await mill.jobs.get(id)).toMatchObject({ result })
  },
)

test('a past time is a timeout of 0, also after a manual retry, and an earlier signal wins', async () => {
  await using mill = await testMill({ database: await poolOfFile(), now })
  const timeout = new Date(0)
  const timeoutsMs: number[] = []
  const handlers = defineHandlers().handle(flow, async (_input, run) => {
    const received = await run.receive('receive', ['other'], { timeout })
    return [
      received?.signal,
      await run.waitFor('go', { timeout }).catch((error: unknown) => {
        if (error instanceof WaitTimeoutError) timeoutsMs.push(error.timeoutMs)
        throw error
      }),
    ]
  })
  const { id } = await mill.enqueue(flow)
  await mill.signal(flow, id, 'other')
  await mill.drain(handlers)
  expect(await mill.jobs.retry(id)).toMatchObject({ applied: 1 })
  await mill.drain(handlers)
  expect(timeoutsMs).toEqual([0, 0])
  await mill.jobs.retry(id)
  await mill.signal(flow, id, 'go', 'late')
  await mill.drain(handlers)
  expect(await mill.jobs.get(id)).toMatchObject({ result: ['other', 'late'] })
})

test('a wait can last until the last Date, and rejects a value that names no instant', async () => {
  await using mill = await testMill({ database: await poolOfFile(), now })
  const last = new Date(8.64e15)
  const errors: string[] = []
  const handlers = defineHandlers().handle(flow, async (_input, run) => {
    for (const timeout of [new Date(Number.NaN), Temporal.PlainDate.from('2030-01-03')]) {
      // @ts-expect-error A PlainDate is no time.
      await run.waitFor('other', { timeout }).catch((error) => errors.push(String(error)))
    }
    await run.waitFor('go', { timeout: last })
  })
  const { id } = await mill.enqueue(flow)
  await mill.drain(handlers)
  expect(errors).toEqual([
    expect.stringContaining('the Date is invalid'),
    expect.stringContaining('toZonedDateTime'),
  ])
  expect(await Array.fromAsync(mill.jobs.steps(id))).toMatchObject([{ until: last }])
})

test.each([0, '0s', -1.5, Temporal.Duration.from({ hours: -1 })] as const)(
  'a pause for %s makes the job due now',
  async (duration) => {
    const handlers = defineHandlers().handle(flow, (_input, run) => run.pause({ for: duration }))
    const report = await runHandler(handlers, flow, undefined, { now })
    expect(report).toMatchObject({ outcome: 'paused', dueAt: now })
  },
)

test('a replay does not validate the durations of recorded steps and waits', async () => {
  await using t = await deploys()
  const result = await t.run(async (run) => {
    await run.step('step', () => null, { timeout: run.number === 1 ? '1m' : -1 })
    return waitThreeTimes(run, run.number === 1 ? 100 : Number.NaN)
  })
  expect(result).toEqual(ENDED)
})

test(
  'a later run can catch an invalid duration, and use its name again',
  { tags: ['slow'] },
  async () => {
    await using t = await deploys()
    const result = await t.run(async (run) => {
      await run.sleep('first', 100)
      const error = await run.sleep('second', Number.NaN).catch(String)
      await run.sleep('second', 0)
      return error
    })
    expect(result).toMatch(/InvalidOptionError.*NaN/)
  },
)
