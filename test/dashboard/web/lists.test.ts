import { expect, test } from 'vitest'
import type { ChangeResponse } from '../../../src/dashboard/api-types/jobs.ts'
import { runBatches } from '../../../src/dashboard/web/store/run-batches.ts'
import type { BulkProgress } from '../../../src/dashboard/web/store/run-batches.ts'
import { cronText } from '../../../src/dashboard/web/format/cron-text.ts'
import { idTime } from '../../../src/dashboard/web/format/id-time.ts'

const NONE: BulkProgress = { matched: 0, applied: 0, next: null }

test('each batch continues from the last cursor, also after a stop', async () => {
  const cursors: (string | null)[] = []
  const runBatch = async (cursor: string | null): Promise<ChangeResponse> => {
    cursors.push(cursor)
    const done = Number(cursor ?? 0) + 500
    return { matched: 500, applied: 499, next: done === 1_500 ? null : String(done) }
  }
  const half = await runBatches(runBatch, NONE, {
    onBatch: () => undefined,
    isStopped: () => cursors.length === 2,
  })
  expect(half).toEqual({ matched: 1_000, applied: 998, next: '1000' })
  const whole = await runBatches(runBatch, half, {
    onBatch: () => undefined,
    isStopped: () => false,
  })
  expect(whole).toEqual({ matched: 1_500, applied: 1_497, next: null })
  expect(cursors).toEqual([null, '500', '1000'])
})

test.each([
  ['@every 1d', 'every day'],
  ['@every 2w', 'every 2 weeks'],
  ['@every 1mo', 'every month'],
  ['@every 3mo', 'every 3 months'],
  ['30 2 * * *', 'every day at 2:30'],
  ['0 8 * * 1-5', 'Monday to Friday at 8:00'],
  ['5 9 * * 0', 'every Sunday at 9:05'],
  ['*/10 * * * *', 'every 10 min'],
  ['*/7 * * * *', null],
  ['0 0 1 * *', 'on day 1 of each month at 0:00'],
  ['0 0 1 1 *', null],
  ['* * * * * *', null],
])('the pattern %s is described as %s', (cron, description) => {
  expect(cronText(cron)).toBe(description)
})

test('an id contains its timestamp', () => {
  expect(idTime('01KD5ZM0G4T8Q3V6W9X2Y5Z7AB')).toBeGreaterThan(Date.parse('2025-01-01T00:00:00Z'))
  expect(idTime('nothing')).toBeNull()
})
