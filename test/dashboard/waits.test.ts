import { defineJob, defineOutbox, RateLimited, typed } from 'millrace'
import { expect, test } from 'vitest'
import type { OverviewResponse } from '../../src/dashboard/api-types/overview.ts'
import { manualSetup } from '../support/mill.ts'
import type { ManualSetup } from '../support/mill.ts'
import { until } from '../support/until.ts'
import { boardOf } from './board.ts'

const task = defineJob('task', { queue: 'q' })

type Handler = Parameters<ReturnType<ManualSetup['mill']['worker']>['handle']>[1]

/** Runs one job until it waits again. */
async function runOnce(t: ManualSetup, handler: Handler, options = {}): Promise<void> {
  const { id } = await t.mill.enqueue(task, undefined, options)
  await t.mill.worker().handle(task, handler).start()
  await until(async () => {
    const job = await t.mill.jobs.get(id)
    return job?.state === 'pending' && job.run === 1
  })
}

const CASES: Record<string, readonly [(t: ManualSetup) => Promise<unknown>, object]> = {
  'a paused queue': [
    async ({ mill }) => {
      await mill.queues.pause('q')
      await mill.enqueue(task)
      await mill.enqueue(task, undefined, { delay: '1h' })
    },
    { 'queue-paused': 1, scheduled: 1 },
  ],
  'a paused group, and no worker for another': [
    async ({ mill }) => {
      await mill.queues.pause('q', { group: 'a' })
      for (const group of ['a', 'a', 'b']) await mill.enqueue(task, undefined, { group })
    },
    { 'group-paused': 2, 'no-worker': 1 },
  ],
  'a hold of the queue': [
    async (t) => {
      await runOnce(t, () => Promise.reject(new RateLimited('10m')))
      await t.mill.enqueue(task)
    },
    { paused: 1, 'queue-held': 1 },
  ],
  'a hold of a group': [
    async (t) => {
      await runOnce(t, () => Promise.reject(new RateLimited('10m')), { group: 'a' })
      await t.mill.enqueue(task, undefined, { group: 'a' })
    },
    { paused: 1, 'group-held': 1 },
  ],
  'a rate': [
    async ({ mill }) => {
      const limited = defineJob('limited', {
        queue: 'q',
        limits: { rate: { limit: 1, per: '1h' } },
      })
      await mill.enqueueMany(limited, [undefined, undefined, undefined])
      await mill
        .worker()
        .handle(limited, () => undefined)
        .start()
      await until(async () => (await mill.jobs.count({ state: 'completed' })).value === 1)
    },
    { limit: 2 },
  ],
  'a retry': [(t) => runOnce(t, () => Promise.reject(new Error('down'))), { retrying: 1 }],
  'a sleep': [(t) => runOnce(t, (_input, run) => run.sleep('nap', '1h')), { suspended: 1 }],
  'a child': [
    (t) => runOnce(t, (_input, run) => run.call(defineJob('child', { queue: 'q' }), undefined)),
    { suspended: 1, 'no-worker': 1 },
  ],
  'a refused run': [
    (t) =>
      runOnce(t, async (_input, run) => {
        void run.enqueue(defineJob('later'), undefined)
        await run.sleep('nap', '1h')
      }),
    { refused: 1 },
  ],
  'an outbox key': [
    async ({ mill }) => {
      const hooks = defineOutbox('hooks', {
        queue: 'q',
        message: typed<number>(),
        key: () => 'acme',
        onDead: 'continue',
      })
      for (const n of [1, 2, 3]) await mill.send(hooks, n)
      await mill
        .worker()
        .deliver(hooks, () => Promise.reject(new Error('down')))
        .start()
      await until(async () => (await mill.jobs.stats()).total.retrying.value === 1)
    },
    { retrying: 1, key: 2 },
  ],
  'an expiry': [
    async ({ mill, clock }) => {
      await mill.enqueue(task, undefined, { expires: '1m' })
      clock.advance(120_000)
    },
    { expired: 1 },
  ],
}

test.each(Object.entries(CASES))(
  'the overview gives each pending job one reason: %s',
  async (_title, [prepare, expected]) => {
    await using t = await manualSetup()
    await prepare(t)
    const { waits = [] }: Partial<OverviewResponse> = JSON.parse(
      (await boardOf(t.mill).get('api/overview')).text,
    )
    expect(Object.fromEntries(waits.map(({ reason, jobs }) => [reason, jobs.value]))).toEqual(
      expected,
    )
    expect(waits.every(({ queue, jobs }) => queue === 'q' && jobs.exact)).toBe(true)
    const pending = await t.mill.jobs.count({ state: 'pending' })
    expect(waits.reduce((total, { jobs }) => total + jobs.value, 0)).toBe(pending.value)
  },
)
