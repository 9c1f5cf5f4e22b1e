import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { collect } from '../../support/collect.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import type { ManualSetup } from '../../support/mill.ts'
import { until } from '../../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fired.ts'

const MINUTE = 60_000
const kind = defineJob('sweep', { queue: 'sweeps', lease: '1h' })
const plain = { every: '1m', kind, overlap: 'allow' } as const
const keyed = { every: '1m', kind, dedup: 'key' } as const

/** Moves the clock, and lets a worker fire until the schedule is no longer due. */
async function fireAfter({ mill, clock }: ManualSetup, ms: number, name: string): Promise<void> {
  clock.advance(ms)
  const worker = await startUnrelatedWorker(mill)
  await until(async () => (await nextOf(mill, name)) !== clock.now())
  await worker.stop()
}

test('each time of a schedule is taken once, by a job or a merge, and for that schedule only', async () => {
  await using t = await manualSetup()
  const { mill } = t
  await mill.schedule('a', keyed)
  await mill.schedule('b', plain)
  await mill.schedule('c', keyed)
  // On a fixed clock, each call takes the first free millisecond. Only the first keyed one creates a job.
  for (const name of ['a', 'a', 'b', 'b', 'c']) await mill.schedules.runNow(name)
  await mill.schedule('a', plain)
  await mill.schedules.runNow('a')
  expect(await boundariesOf(mill, 'a')).toEqual([NOON + 1, NOON + 3])
  expect(await boundariesOf(mill, 'b')).toEqual([NOON + 1, NOON + 2])
  const lastFires = (await mill.schedules.list()).map(({ lastFireAt }) => lastFireAt?.getTime())
  expect(lastFires).toEqual([NOON + 3, NOON + 2, NOON + 1])
})

test.each([
  ['plain', plain],
  ['keyed', keyed],
])(
  'schedules that fire together keep their own times and jobs, and record no decision (%s)',
  async (_, options) => {
    await using t = await manualSetup()
    await t.mill.schedule('a', options)
    await t.mill.schedule('b', { ...options, every: '40s', kind: defineJob('other') })
    await fireAfter(t, MINUTE, 'a')
    expect(await t.mill.schedules.overview(['a', 'b'])).toMatchObject([
      {
        lastFireAt: new Date(NOON + MINUTE),
        nextFireAt: new Date(NOON + 2 * MINUTE),
        lastJob: { kind: 'sweep' },
      },
      {
        lastFireAt: new Date(NOON + 40_000),
        nextFireAt: new Date(NOON + 80_000),
        lastJob: { kind: 'other' },
      },
    ])
    expect(await collect(t.mill.decisions.list())).toEqual([])
  },
)

test('a time that already has a job does not become the last fire again', async () => {
  await using t = await manualSetup()
  await using behind = await manualSetup({ schema: t.schema })
  await t.mill.schedule('s', plain)
  await fireAfter(t, MINUTE, 's')
  await behind.mill.schedules.remove('s')
  await behind.mill.schedule('s', plain)
  await fireAfter(t, 0, 's')
  expect(await t.mill.schedules.list()).toMatchObject([{ lastJobId: null }])
})

test("overlap: 'skip' waits only for jobs of its own schedule", async () => {
  await using t = await manualSetup()
  const { mill } = t
  await mill.enqueue(kind)
  await mill.claim({ kinds: [kind], limit: 1 })
  await mill.enqueue(kind)
  await mill.schedule('s', { ...plain, overlap: 'skip' })
  const ended = [await mill.schedules.runNow('s'), await mill.schedules.runNow('s')]
  for (const { id } of ended) await mill.jobs.cancel(id)
  await fireAfter(t, MINUTE, 's')
  expect(await boundariesOf(mill, 's')).toContain(NOON + MINUTE)
})

test('a schedule that allows overlaps does not collect the ids of its manual jobs', async () => {
  await using t = await manualSetup()
  await t.mill.schedule('s', plain)
  await t.mill.schedules.runNow('s')
  await t.mill.schedules.runNow('s')
  const { rows } = await t.sql.query('select earlier_job_ids from schedules')
  expect(rows).toEqual([{ earlier_job_ids: null }])
})

test('schedules with the same due time and revision are not confused', async () => {
  await using t = await manualSetup()
  const { mill } = t
  await mill.schedule('a', plain)
  await mill.schedule('b', { cron: '1 * * * *', kind, overlap: 'allow' })
  await fireAfter(t, MINUTE, 'a')
  expect(await nextOf(mill, 'a')).toBe(NOON + 2 * MINUTE)
  expect(await nextOf(mill, 'b')).toBe(NOON + 61 * MINUTE)
  await mill.schedules.runNow('b')
  expect(await boundariesOf(mill, 'b')).toHaveLength(2)
})
