// @module-tag slow
import { describe, expect, test } from 'vitest'
import { defineHandlers, defineJob, GiveUp, RateLimited, typed } from 'millrace'
import { cureParts } from '../../src/core/format/cure-parts.ts'
import { millrace } from '../support/command-line.ts'
import { until } from '../support/until.ts'
import { commandsIn } from './alerts.ts'
import { enqueueTasks, hang, reportWorker, task } from './incidents.ts'
import { openScene } from './scene.ts'
import type { OpenScene } from './scene.ts'

const charge = defineJob('charge', { input: typed<string>(), retry: { failures: 1 } })
const handlers = defineHandlers().handle(charge, async (input, run) => {
  if (input === 'declined in a step') await run.step('pay', () => Promise.reject(new GiveUp(input)))
  throw input === 'declined' ? new GiveUp(input) : new Error('the gateway is down')
})

async function fail({ mill }: OpenScene, input: string, length = 1): Promise<void> {
  await mill.enqueueMany(
    charge,
    Array.from({ length }, () => input),
  )
  await mill.drain(handlers, { for: '10s' })
  await until(async () =>
    (await mill.jobs.totals()).every(({ enqueued, dead }) => enqueued === dead),
  )
}

/** Reads a command of a finding now, and returns a function that runs it. */
async function commandOf({ mill, url }: OpenScene, rule: string, name: string) {
  const { cure } = await until(async () =>
    (await mill.health.attention()).find((each) => each.rule === rule),
  )
  const [args = []] = commandsIn(
    cureParts(cure).find(({ text }) => text.includes(`millrace ${name}`))?.text ?? '',
  )
  return async () => {
    const { code, err } = await millrace(args, { env: { DATABASE_URL: url } })
    expect({ code, err }).toMatchObject({ code: 0 })
  }
}

async function pendingInputs({ mill }: OpenScene): Promise<readonly unknown[]> {
  return (await mill.jobs.list({ state: 'pending' }).page()).items.map(({ input }) => input)
}

describe('the command of', () => {
  test('runs-fail retries all of a long outage, but no earlier failure and no job that gave up or is acknowledged', async () => {
    await using t = await openScene(8 * 60)
    await fail(t, 'earlier')
    t.mill.advance('3h')
    for (let round = 0; round < 4; round += 1) {
      t.mill.advance('50m')
      await fail(t, ['declined', 'declined in a step', 'acknowledged'][round % 3] ?? '')
      await fail(t, 'outage', 8)
    }
    await t.mill.jobs.acknowledge({ text: 'acknowledged' })
    await (
      await commandOf(t, 'runs-fail', 'jobs retry')
    )()
    expect(await pendingInputs(t)).toEqual(Array.from({ length: 32 }, () => 'outage'))
  })

  test.each(['declined', 'declined in a step', 'acknowledged'])(
    'jobs-died retries no %s job in between, and none that died later',
    async (input) => {
      await using t = await openScene(10)
      for (const each of ['outage', input, 'outage']) await fail(t, each)
      await t.mill.jobs.acknowledge({ text: 'acknowledged' })
      const retry = await commandOf(t, 'jobs-died', 'jobs retry')
      await fail(t, 'later')
      await retry()
      expect(await pendingInputs(t)).toEqual(['outage', 'outage'])
    },
  )

  test('a flood cancels no job that was enqueued before it, or after the finding', async () => {
    await using t = await openScene(70)
    await reportWorker(t.sql, task, 1)
    await t.mill.enqueue(task, undefined, { delay: '61m' })
    t.mill.advance('1h')
    await enqueueTasks(t.mill, 1_010)
    await hang(t)
    t.mill.advance('2m')
    const cancel = await commandOf(t, 'workers-full', 'jobs cancel')
    t.mill.advance('1s')
    await t.mill.enqueue(task)
    await cancel()
    expect(await pendingInputs(t)).toHaveLength(2)
  })

  test('a forgotten pause keeps a hold', async () => {
    await using t = await openScene(61)
    await t.mill.enqueueMany(charge, ['a', 'b'])
    const [job] = await t.mill.claim({ kinds: [charge], limit: 1 })
    await job?.retry({ error: new RateLimited('5h', { scope: 'queue' }) })
    await t.mill.queues.pause('default')
    expect(await t.mill.health.attention()).toEqual([])
    t.mill.advance('61m')
    await (
      await commandOf(t, 'pause-forgotten', 'queues resume')
    )()
    expect(await t.mill.queues.list()).toMatchObject([
      { paused: false, limits: { heldUntil: expect.any(Date) } },
    ])
  })
})

test('a release with a token leaves the lock to a later holder', async () => {
  await using t = await openScene()
  const { mill } = t
  const token = await mill.withLock(
    'a',
    { ttl: '1m' },
    async () => (await mill.locks.list())[0]?.token ?? 0,
  )
  expect(await mill.withLock('a', { ttl: '1m' }, () => mill.locks.release('a', { token }))).toBe(
    false,
  )
  await expect(mill.locks.release('a', { token: 0.5 })).rejects.toThrow('token')
})

test('an unknown cause in a filter is rejected', async () => {
  await using t = await openScene()
  // @ts-expect-error -- a state
  await expect(t.mill.jobs.count({ cause: 'dead' })).rejects.toThrow('pass one of failed, gave-up')
})
