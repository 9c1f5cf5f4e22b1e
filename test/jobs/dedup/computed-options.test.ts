import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { defineJob, InvalidOptionError, typed } from '../../../src/index.ts'
import type { JobKind, Mill, StampedOptions } from '../../../src/index.ts'
import { setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'

const push = defineJob('push', {
  input: z.number().transform(async (rows) => ({ rows })),
  queue: ({ rows }) => (rows < 100 ? 'small' : 'large'),
  group: ({ rows }) => (rows < 100 ? 'few' : undefined),
  cost: ({ rows }) => rows,
  priority: ({ rows }) => (rows < 100 ? 7 : 3),
  retry: ({ rows }) => ({ failures: rows, crashes: rows }),
  dedup: { key: 'shop', scope: 'live', rerun: true },
  merge: (existing, incoming) => ({ input: existing.input + incoming.input }),
  whenDead: defineJob('report', { input: typed<unknown>() }),
})

const parent = defineJob('parent', { carry: 0, retry: { backoff: { type: 'fixed', base: 1 } } })

async function followUp(mill: Mill, options: StampedOptions, isSaved: boolean): Promise<void> {
  await mill.enqueue(push, 99)
  const { id } = await mill.enqueue(parent)
  await mill
    .worker({ queues: ['default'] })
    .handle(push, () => undefined)
    .handle(parent, async (_, run) => {
      if (run.carry === 1) return
      await run.enqueue(push, 1, { ...options, name: 'push' })
      run.carry = 1
      if (isSaved) throw new Error('the next run writes the follow-up')
    })
    .start()
  await mill.jobs.wait(id)
}

async function register(mill: Mill, options: StampedOptions): Promise<void> {
  const { cost, priority, retry } = options
  await mill.enqueue(push, 99)
  await mill.schedule('daily', { every: '1d', kind: push, input: 1, cost, priority, retry })
}

/** Each merges the input 1, with these options, into the input 99. */
const PATHS: Record<string, (mill: Mill, options: StampedOptions) => Promise<unknown>> = {
  async call(mill, options) {
    await mill.enqueue(push, 99)
    await mill.enqueue(push, 1, options)
  },
  batch: (mill, options) =>
    Promise.all([mill.enqueue(push, 98), mill.enqueue(push, 1), mill.enqueue(push, 1, options)]),
  bulk: (mill, options) => mill.enqueueMany(push, [98, 1, 1], options),
  async rerun(mill, options) {
    await mill.enqueue(push, 5)
    const [running] = await mill.claim({ kinds: [push], queues: ['small'] })
    await mill.enqueue(push, 99)
    await mill.enqueue(push, 1, options)
    await running?.complete()
  },
  'follow-up': (mill, options) => followUp(mill, options, false),
  'saved follow-up': (mill, options) => followUp(mill, options, true),
  async schedule(mill, options) {
    await register(mill, options)
    await mill.schedules.runNow('daily')
  },
}

async function waiting({ sql }: Setup, kind: JobKind = push): Promise<unknown[]> {
  const { rows } = await sql.query(
    `select r.queue, r.priority, r.lease_ms::int, j.payload, j.options
     from ready r join jobs j on j.id = r.job_id where r.kind = $1`,
    [kind.name],
  )
  return rows
}

describe.each(Object.entries(PATHS))('a merge by a %s', (_, merge) => {
  test('gives the job the options of a call with the merged input', async () => {
    await using t = await setup()
    await t.mill.queues.set('small', { timeout: '1m' })
    await t.mill.queues.set('large', { lease: '5m' })
    await merge(t.mill, {})
    const merged = await waiting(t)
    await t.mill.jobs.cancel({ kind: push })
    await t.mill.enqueue(push, 100)
    expect(merged).toEqual(await waiting(t))
    expect(merged).toMatchObject([{ queue: 'large', lease_ms: 300_000, options: { cost: 100 } }])
  })

  test('keeps what the call passed, even if the kind computes the same for its input', async () => {
    await using t = await setup()
    await merge(t.mill, { cost: 1, priority: 7, retry: { failures: 1 } })
    const [job] = await waiting(t)
    expect(job).toMatchObject({ priority: 7, options: { failures: 1, crashes: 100 } })
    expect(job).not.toHaveProperty('options.cost')
  })
})

test('a schedule of an earlier release keeps the options that differ from its kind', async () => {
  await using t = await setup()
  await register(t.mill, { cost: 5 })
  await t.sql.query(`update schedules set dedup = (dedup::jsonb - 'passed')::json`)
  await t.mill.schedules.runNow('daily')
  expect(await waiting(t)).toMatchObject([{ options: { cost: 5, failures: 100 } }])
})

test('an invalid option of the merged input rejects the call, and changes nothing', async () => {
  await using t = await setup()
  await t.mill.enqueue(push, 1_000)
  await expect(t.mill.enqueue(push, 1)).rejects.toThrow(InvalidOptionError)
  expect(await waiting(t)).toMatchObject([{ payload: 1_000 }])
})
