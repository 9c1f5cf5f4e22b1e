import { expect, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { Mill, QueueLimits } from '../../src/index.ts'
import { pruneLimits } from '../../src/queues/limit-statements.ts'
import { executorOn } from '../support/executor.ts'
import { manualSetup, NOON } from '../support/mill.ts'
import { limitsOf } from '../kinds/processes.ts'
import { countOf, manualReplicas, repeated, SLOW } from './replicas.ts'

const MINUTE = 60_000
const callWith = (limits?: QueueLimits) =>
  defineJob('call', { input: typed<number>(), queue: 'api', cost: (cost) => cost, limits })
const call = callWith()
const requests = { limit: 4, per: '1m', burst: 4, counts: 'runs' } as const
const tokens = { limit: 100, per: '1m', burst: 100, counts: 'cost' } as const
const daily = { limit: 6, per: '1d', burst: 6, counts: 'runs' } as const

async function started(mill: Mill): Promise<number> {
  const handles = await mill.claim({ kinds: [call], limit: 50 })
  await Promise.all(handles.map((handle) => handle.complete()))
  return handles.length
}

test.each(['queue', 'each group', 'one group'])(
  'requests and tokens both limit the %s',
  async (scope) => {
    await using t = await manualSetup()
    const limits = { rates: [requests, tokens] }
    if (scope === 'one group') await t.mill.queues.limit('api', limits, { group: 'acme' })
    else await t.mill.queues.limit('api', scope === 'queue' ? limits : { perGroup: limits })
    await t.mill.enqueueMany(call, [5, 5, 5, 5, 60, 60], { group: 'acme' })
    const { id } = await t.mill.enqueue(call, 1, { group: 'acme' })
    const reason = async () =>
      (await t.mill.jobs.explain(id)).reasons.find(({ code }) => code === 'not-due')
    expect(await started(t.mill)).toBe(4)
    expect(await reason()).toMatchObject({
      dueAt: new Date(NOON + 15_000),
      limit: { type: 'rate', rate: { limit: 4, counts: 'runs' } },
    })
    t.clock.leap(MINUTE)
    expect(await started(t.mill)).toBe(2)
    expect(await reason()).toMatchObject({ limit: { rate: { limit: 100, counts: 'cost' } } })
    await t.mill.enqueue(call, 1, { group: 'other' })
    expect(await started(t.mill)).toBe(scope === 'queue' ? 0 : 1)
  },
)

test(
  'the bucket of a day survives maintenance, a time without the rate, and a new limit',
  SLOW,
  async () => {
    await using t = await manualSetup()
    await using executor = await executorOn(t, t.clock)
    const prune = () => executor.lane('maintenance').run(pruneLimits, { most: 100 })
    await t.mill.queues.limit('api', { rates: [requests, daily] })
    await t.mill.enqueueMany(call, repeated(1, 9))
    expect(await started(t.mill)).toBe(4)
    expect(await t.mill.queues.backlog('api')).toMatchObject({
      drainsAt: new Date(NOON + 720 * MINUTE),
    })
    await t.mill.queues.limit('api', {})
    t.clock.leap(60 * MINUTE)
    await prune()
    expect(await countOf(t.sql, 'queue_limits')).toBe(0)
    await t.mill.queues.limit('api', { rates: [{ ...daily, limit: 7 }] })
    expect(await started(t.mill)).toBe(2)
    t.clock.leap(1_500 * MINUTE)
    await prune()
    expect(await countOf(t.sql, 'limit_usage')).toBe(0)
  },
)

test('the rates of all live workers apply, and the stricter of two alike', async () => {
  await using t = await manualReplicas()
  const declarations: readonly QueueLimits[] = [
    { rates: [daily, requests], perGroup: { counts: 'runs' } },
    { rates: [tokens, { ...requests, limit: 9, burst: 2 }], counts: 'jobs' },
  ]
  for (const limits of declarations)
    await (
      await t.join()
    )
      .worker()
      .handle(callWith(limits), () => undefined)
      .start()
  await t.idle()
  expect(await limitsOf(t.mill)).toMatchObject({
    rates: [
      { ...tokens, per: MINUTE },
      { limit: 4, per: MINUTE, burst: 2, counts: 'runs' },
      { ...daily, per: 1_440 * MINUTE },
    ],
  })
  await t.mill.enqueueMany(call, repeated(1, 9))
  await t.completed(2)
  await t.pass(4 * MINUTE, MINUTE)
  expect(await countOf(t.sql, 'finished')).toBe(6)
  expect(t.statements.names).not.toContain('claim_limited_jobs')
})

/** How often a job that keeps pausing runs in ten seconds, if one worker declares four runs a minute. */
async function runsBeside(
  other: QueueLimits,
  own: QueueLimits = { rates: [requests] },
): Promise<number> {
  await using t = await manualReplicas()
  let runs = 0
  for (const limits of [own, other]) {
    const mill = await t.join()
    const worker = mill.worker().handle(callWith(limits), (_cost, run) => {
      runs += 1
      return run.pause({ for: 1 })
    })
    await worker.start()
  }
  await t.mill.enqueue(call, 1, { group: own.perGroup && 'a' })
  await t.pass(10_000, 500)
  return runs
}

test('a rate holds if another worker declares a concurrency', SLOW, async () => {
  expect(await runsBeside({ concurrency: 5 })).toBe(requests.limit)
})

test('a rate holds if another worker declares a concurrency of jobs', async () => {
  expect(await runsBeside({ concurrency: 5, counts: 'jobs' })).toBe(requests.limit)
})

test('a rate of groups holds if another worker counts jobs', SLOW, async () => {
  const own = { perGroup: { rates: [requests] } }
  expect(await runsBeside({ concurrency: 5, counts: 'jobs' }, own)).toBe(requests.limit)
})

test('a rate of jobs charges once if another worker declares a concurrency', SLOW, async () => {
  const runs = await runsBeside({ concurrency: 5 }, { rates: [requests], counts: 'jobs' })
  expect(runs).toBeGreaterThan(requests.limit)
})

test('a claim that knows only one bucket pays all of them', SLOW, async () => {
  await using t = await manualSetup()
  await t.mill.queues.limit('api', {
    rate: { limit: 500, per: '1h', burst: 500 },
    rates: [requests, tokens],
  })
  const { rows } = await t.sql.query(
    `select tokens, save_limit_usage(queue, tokens - 30, $1, null, 0) from queue_capacity('api', '{api}', $1, true)`,
    [new Date(NOON)],
  )
  expect(rows).toMatchObject([{ tokens: 1 }])
  const usage = await t.sql.query('select tokens from limit_usage order by tokens')
  expect(usage.rows.map((row) => row.tokens)).toEqual([3, 70, 470])
})

const rate = { limit: 100, per: '1m', burst: 20 } as const

test.each<QueueLimits>([
  { concurrency: 3 },
  { rate: { limit: 7, per: '1m' } },
  { perGroup: { concurrency: 1, rate } },
  { concurrency: 9, rate, perGroup: { concurrency: 2, rate } },
])(
  'claims with one bucket and with several compute the same capacity: %j',
  SLOW,
  async (limits) => {
    await using t = await manualSetup()
    await t.mill.queues.limit('api', limits)
    await t.mill.queues.limit('api', { concurrency: 5, rate: null }, { group: 'b' })
    for (const group of ['a', 'b', undefined]) await t.mill.enqueueMany(call, [3, 30], { group })
    expect(await t.mill.claim({ kinds: [call], limit: 9 })).not.toEqual([])
    await t.sql.query('update queue_limits set held_until = $1', [new Date(NOON + 2_000)])
    const names = ['api', ...['a', 'b', 'unused'].map((group) => `api\u001F${group}`)]
    for (const ms of [-2 * MINUTE, -1_000, 0, 5_000, 60 * MINUTE]) {
      const read = async (from: string) =>
        (await t.sql.query(`select * from ${from} order by place`, [names, new Date(NOON + ms)]))
          .rows
      const expected = await read(`queue_capacity('api', $1, $2, true)`)
      expect(expected).toHaveLength(names.length)
      expect(await read(`limit_capacity('api', $1, $2, true, null)`)).toMatchObject(expected)
    }
  },
)

test.each<readonly [object, string]>([
  [{ rates: requests }, 'pass an array'],
  [{ rate: [requests] }, 'use the option rates'],
  [{ rates: repeated(requests, 9) }, 'up to 8'],
  [{ rates: [requests, { limit: 9, per: 60_000, counts: 'runs' }] }, 'in the same period'],
  [{ perGroup: { rates: [{ limit: 1, counts: 'runs' }] } }, 'limits.perGroup.rates[0].per'],
  [{ rates: [{ ...requests, counts: 'jobs' }] }, 'beside rates'],
  [{ rates: [{ limit: 90_000, per: '1m' }] }, "'cost' to count its cost"],
  [{ rates: [{ ...requests, per: '30d' }] }, 'at most 1d.'],
  [{ counts: 'cost' }, 'in one of the rates'],
])('%j is rejected', (limits, fix) => {
  expect(() => callWith(limits)).toThrow(fix)
})
