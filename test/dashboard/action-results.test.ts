import { defineJob, typed } from 'millrace'
import type { Mill } from 'millrace'
import { expect, test } from 'vitest'
import { collect } from '../support/collect.ts'
import { manualSetup, NOON, setup } from '../support/mill.ts'
import { boardOf } from './board.ts'

const iso = (ms: number): string => new Date(NOON + ms).toISOString()
const report = defineJob('report')

test('a schedule shows who paused it and why, and a resume of an earlier pause is a conflict', async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  const name = 'nightly'
  await t.mill.schedule(name, { every: '1d', kind: report })
  const first = await board.post('api/schedules/pause', { name, seen: { pausedSince: null } })
  expect(first.json).toMatchObject({ changed: true, after: { pausedSince: iso(0) } })
  t.clock.advance(1_000)
  await t.mill.schedules.resume(name)
  await t.mill.schedules.pause(name, { by: 'bob', why: 'do not resume' })

  const current = { pausedSince: iso(1_000), pausedBy: 'bob', pausedWhy: 'do not resume' }
  for (const [verb, pausedSince] of [
    ['resume', iso(0)],
    ['pause', null],
  ]) {
    const response = await board.post(`api/schedules/${verb}`, { name, seen: { pausedSince } })
    expect(response).toMatchObject({ status: 409, json: { error: { code: 'CONFLICT', current } } })
    expect(response.text).toContain('paused by bob')
  }
  expect((await board.get('api/schedules')).json).toMatchObject({ schedules: [current] })

  const seen = { pausedSince: current.pausedSince }
  expect((await board.post('api/schedules/resume', { name, seen })).json).toMatchObject({
    changed: true,
    before: current,
  })
  expect(await t.mill.schedules.list()).toMatchObject([{ paused: false, pausedBy: null }])
})

test('a schedule with an end says how many times are left, and its removal records the end', async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  const DAY = 86_400_000
  const startAt = new Date(NOON + DAY)
  const monthly = { every: '1mo', startAt, endAt: new Date(NOON + 230 * DAY) } as const
  const decade = { endAt: new Date(NOON + 3_650 * DAY), overlap: 'allow' } as const
  const cases = [
    [monthly, { value: 8, exact: true }],
    [
      { ...monthly, maxJobs: 24 },
      { value: 8, exact: true },
    ],
    [
      { ...monthly, maxJobs: 3 },
      { value: 3, exact: true },
    ],
    [
      { every: '1d', maxJobs: 500 },
      { value: 500, exact: true },
    ],
    [
      { every: '1s', startAt, ...decade },
      { value: 3_649 * 86_400 + 1, exact: true },
    ],
    [
      { cron: '* * * * *', ...decade },
      { value: 100, exact: false },
    ],
    [{ every: '1d' }, null],
  ] as const
  for (const [index, [timing]] of cases.entries())
    await t.mill.schedule(`s${index}`, { ...timing, kind: report })
  await t.mill.schedules.pause('s1')
  expect((await board.get('api/schedules')).json).toMatchObject({
    schedules: cases.map(([, timesLeft]) => ({ timesLeft })),
  })

  await t.mill.schedules.remove('s1')
  expect(await collect(t.mill.decisions.list({ what: 'remove-schedule' }))).toMatchObject([
    { before: { startAt: iso(DAY), endAt: iso(230 * DAY), maxJobs: 24 } },
  ])
})

const sync = defineJob('sync', {
  input: typed<number>(),
  dedup: () => 'key',
  merge: 'replace',
  retry: { failures: 1 },
})

/** Returns the inputs that have run. */
async function work(mill: Mill, { fails }: { fails: boolean }): Promise<number[]> {
  const inputs: number[] = []
  await mill
    .worker()
    .handle(sync, (input) => {
      inputs.push(input)
      if (fails) throw new Error('down')
    })
    .run({ until: 'idle' })
  return inputs
}

test.each([
  { by: 'filter', superseded: 4, inputs: [5] },
  { by: 'id', superseded: undefined, inputs: [1, 2, 3, 4, 5] },
])(
  'a retry by $by says how many jobs of one key are superseded',
  async ({ by, superseded, inputs }) => {
    await using t = await setup()
    const board = boardOf(t.mill)
    const ids: string[] = []
    for (const input of [1, 2, 3, 4, 5]) {
      ids.push((await t.mill.enqueue(sync, input)).id)
      await work(t.mill, { fails: true })
    }
    const filter = { state: ['dead'], ...(by === 'id' && { id: ids }) }
    for (const dryRun of [true, false]) {
      const { json } = await board.post('api/jobs/retry', { filter, dryRun })
      expect({ superseded: undefined, ...Object(json) }).toMatchObject({ matched: 5, superseded })
    }
    expect(new Set(await work(t.mill, { fails: false }))).toEqual(new Set(inputs))
  },
)

test('the reason for a limit can be changed alone, and a response has it for an undo', async () => {
  await using t = await manualSetup()
  const board = boardOf(t.mill)
  const limits = { concurrency: 2 }
  const save = async (body: object): Promise<unknown> =>
    (await board.post('api/queues/limit', { queue: 'sync', limits, ...body })).json
  await save({ why: 'slow partner' })
  expect(await save({ why: 'contract' })).toMatchObject({ changed: true })
  expect(await t.mill.queues.list()).toMatchObject([{ limits: { overrideWhy: 'contract' } }])
  expect(await save({ why: 'contract' })).toMatchObject({ changed: false })
  expect(await save({})).toMatchObject({ changed: false })
  expect(await save({ why: 'x', seen: { limitsWhy: 'slow partner' } })).toMatchObject({
    error: { code: 'CONFLICT' },
  })
  expect(await save({ why: '' })).toMatchObject({
    before: { limitsWhy: 'contract' },
    after: { limits, limitsWhy: null },
  })
})

test('a cancellation names the hook that it has enqueued', async () => {
  await using t = await manualSetup()
  const refund = defineJob('refund', { input: typed<unknown>() })
  const { id } = await t.mill.enqueue(defineJob('order', { whenCancelled: refund }))
  const body = { ids: [id], expected: { state: 'pending' } }
  const { json } = await boardOf(t.mill).post('api/jobs/cancel', body)
  const [hook] = await collect(t.mill.jobs.list({ kind: refund }))
  expect(json).toMatchObject({ hook: hook?.id ?? 'missing' })
})
