import { expect, test } from 'vitest'
import { defineJob } from '../../../src/index.ts'
import { createSkippedTimes } from '../../../src/schedules/fire/skipped-times.ts'
import { manualSetup, NOON } from '../../support/mill.ts'
import { notices } from '../../support/notices.ts'
import type { Notices } from '../../support/notices.ts'
import { until } from '../../support/until.ts'
import { boundariesOf, nextOf, startUnrelatedWorker } from './fired.ts'

const hourly = { every: '1h', kind: defineJob('digest'), overlap: 'allow' } as const
const skipping = { ...hourly, catchUp: 'skip' } as const
const MINUTE = 60_000
const HOUR = 60 * MINUTE
const LATE = HOUR + 61_000
const SLOW = { tags: ['slow'] }

const warningsOf = ({ facts }: Notices) =>
  facts.filter(({ code }) => code === 'schedule-time-skipped')

test('a late worker counts the times that it skips, and skips none without catchUp', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.mill.schedule('skip/plain', skipping)
  for (const dedup of ['a', 'b']) await t.mill.schedule(`skip/${dedup}`, { ...skipping, dedup })
  await t.mill.schedule('rewritten', hourly)
  await startUnrelatedWorker(t.mill)
  t.clock.advance(LATE)
  await until(() => warningsOf(log).length > 0)
  expect(warningsOf(log)).toMatchObject([
    { kind: 'digest', count: 3, schedule: expect.stringContaining('skip/') },
  ])
  expect(await boundariesOf(t.mill, 'skip/plain')).toEqual([])
  expect(await boundariesOf(t.mill, 'rewritten')).toEqual([NOON + HOUR])
})

test('a time before the start of the worker is skipped silently', async () => {
  await using t = await manualSetup()
  using log = notices(t.schema)
  await t.mill.schedule('a', skipping)
  t.clock.advance(LATE)
  const worker = await startUnrelatedWorker(t.mill)
  await until(async () => (await nextOf(t.mill, 'a')) === NOON + 2 * HOUR)
  await worker.stop()
  expect(warningsOf(log)).toEqual([])
})

test('a warning waits for a burst to end, and for ten minutes after the last', SLOW, async () => {
  await using t = await manualSetup()
  const counts: unknown[] = []
  const skipped = createSkippedTimes(t.clock, (_, facts) => void counts.push(facts?.['count']))
  skipped.start()
  for (const loop of ['busy', 'idle', 'idle', 'idle', 'idle'] as const) {
    skipped.add({ kind: 'digest', schedule: 'a', at: NOON })
    skipped.report(loop)
  }
  expect(counts).toEqual([2])
  t.clock.advance(10 * MINUTE)
  skipped.report('busy')
  skipped.add({ kind: 'digest', schedule: 'a', at: NOON })
  skipped.report('ended')
  expect(counts).toEqual([2, 3, 1])
})
