import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { createScanPositions, positionText } from '../../../src/worker/claim/plan/scan-positions.ts'
import type {
  ScanPosition,
  ScanPositions,
  Probe,
} from '../../../src/worker/claim/plan/scan-positions.ts'

const probe: Probe = { queue: 'mail', level: 5, kindSet: 0 }
const START: ScanPosition = { due: Number.NEGATIVE_INFINITY, id: '' }

function scannedTo(now: number): ScanPositions {
  const positions = createScanPositions()
  positions.scanned(probe, { last: undefined, exhausted: true, now })
  return positions
}

test('a probe that was never scanned starts from the beginning', () => {
  expect(createScanPositions().of(probe)).toEqual(START)
  expect(createScanPositions().areSet).toBe(false)
})

test('a scan position is rounded down as text, so that it never hides the row it was lowered to', () => {
  expect(positionText(START.due)).toBe('-infinity')
  expect(positionText(1_000)).toBe('1970-01-01T00:00:01.000Z')
  expect(positionText(1_000.9)).toBe('1970-01-01T00:00:01.000Z')
})

test('a scan moves the position of its own probe to the last row it took', () => {
  const positions = createScanPositions()
  positions.scanned(probe, { last: { due: 5, id: 'b' }, exhausted: false, now: 9_000 })
  expect(positions.of(probe)).toEqual({ due: 5, id: 'b' })
  for (const other of [{ queue: 'x' }, { level: 4 }, { kindSet: 1 }]) {
    expect(positions.of({ ...probe, ...other })).toEqual(START)
  }
  expect(positions.areSet).toBe(true)
})

test('after a scan that reached the end the next one starts at the current time, minus a margin for rows that are being committed', () => {
  const positions = scannedTo(9_000)
  expect(positions.of(probe)).toEqual({ due: 8_750, id: '' })
  positions.scanned(probe, { last: { due: 8_900, id: 'c' }, exhausted: true, now: 9_000 })
  expect(positions.of(probe)).toEqual({ due: 8_900, id: 'c' })
})

test('a notification lowers the positions of its queue in every priority and kind set, and never raises one', () => {
  const positions = scannedTo(9_000)
  const other = { ...probe, level: 2 }
  positions.scanned(other, { last: { due: 3, id: 'a' }, exhausted: false, now: 9_000 })
  positions.markQueueDue('mail', 4_000)
  positions.markQueueDue('elsewhere', 1)
  expect(positions.of(probe)).toEqual({ due: 4_000, id: '' })
  expect(positions.of(other)).toEqual({ due: 3, id: 'a' })
})

test('a position that is lowered during a scan stays low after it', () => {
  const positions = scannedTo(9_000)
  positions.beginScan()
  positions.markQueueDue('mail', 4_000)
  positions.scanned(probe, { last: { due: 8_990, id: 'z' }, exhausted: true, now: 9_500 })
  expect(positions.of(probe)).toEqual({ due: 4_000, id: '' })

  positions.beginScan()
  positions.lower(probe, { due: 3_000, id: 'q' })
  positions.scanned(probe, { last: undefined, exhausted: true, now: 9_700 })
  expect(positions.of(probe)).toEqual({ due: 3_000, id: 'q' })

  positions.beginScan()
  positions.scanned(probe, { last: undefined, exhausted: true, now: 9_900 })
  expect(positions.of(probe)).toEqual({ due: 9_650, id: '' })
})

test('the positions of one queue are never mistaken for those of another, whatever its name', () => {
  const positions = scannedTo(9_000)
  const tricky = { queue: 'mail 5', level: 5, kindSet: 0 }
  positions.beginScan()
  positions.markQueueDue('mail', 1)
  positions.scanned(tricky, { last: undefined, exhausted: true, now: 9_000 })
  expect(positions.of(tricky)).toEqual({ due: 8_750, id: '' })
})

test('a row that was announced since the last scan is never hidden', async () => {
  const events = fc.array(
    fc.oneof(
      fc.record({ type: fc.constant('hint' as const), due: fc.integer({ min: 0, max: 10_000 }) }),
      fc.record({
        type: fc.constant('walk' as const),
        now: fc.integer({ min: 0, max: 10_000 }),
        last: fc.option(fc.integer({ min: 0, max: 10_000 })),
        exhausted: fc.boolean(),
        during: fc.array(fc.integer({ min: 0, max: 10_000 }), { maxLength: 3 }),
      }),
    ),
    { maxLength: 50 },
  )
  await fc.assert(
    fc.property(events, (steps) => {
      const positions = createScanPositions()
      let announced = Number.POSITIVE_INFINITY
      for (const step of steps) {
        if (step.type === 'hint') {
          announced = Math.min(announced, step.due)
          positions.markQueueDue('mail', step.due)
        } else {
          positions.beginScan()
          for (const due of step.during) positions.markQueueDue('mail', due)
          const last = step.last === null ? undefined : { due: step.last, id: 'x' }
          positions.scanned(probe, { last, exhausted: step.exhausted, now: step.now })
          announced = Math.min(Number.POSITIVE_INFINITY, ...step.during)
        }
        expect(positions.of(probe).due).toBeLessThanOrEqual(Math.max(announced, 0))
      }
    }),
  )
})
