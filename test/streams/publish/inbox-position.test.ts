import { expect, test } from 'vitest'
import { createInboxPosition } from '../../../src/streams/publish/inbox-position.ts'

test('the position follows the events with an offset, a quarter of a second late', () => {
  const position = createInboxPosition()
  const passed = (headPlace: number, now: number): void =>
    position.recordPass({ from: position.at, headPlace, isFull: false, now })
  passed(10, 0)
  passed(20, 100)
  expect(position.at).toBe(0)
  passed(30, 250)
  expect(position.at).toBe(10)
  passed(40, 400)
  expect(position.at).toBe(10)
  passed(50, 500)
  expect(position.at).toBe(30)
})

test('the position follows at once while there are more events than one pass takes', () => {
  const position = createInboxPosition()
  position.recordPass({ from: 0, headPlace: 10_000, isFull: true, now: 0 })
  expect(position.at).toBe(10_000)
  position.recordPass({ from: 10_000, headPlace: 20_000, isFull: true, now: 1 })
  expect(position.at).toBe(20_000)
})

test('one scan begins at an event that was committed late, and the next one at the former position', () => {
  const position = createInboxPosition()
  position.recordPass({ from: 0, headPlace: 10_000, isFull: true, now: 0 })
  position.lower(70)
  position.lower(90)
  expect(position.at).toBe(69)
  position.recordPass({ from: 69, headPlace: 70, isFull: false, now: 1 })
  expect(position.at).toBe(10_000)
})

test('a scan that was running when the position was lowered does not raise it again', () => {
  const position = createInboxPosition()
  position.recordPass({ from: 0, headPlace: 10_000, isFull: true, now: 0 })
  position.lower(70)
  position.recordPass({ from: 10_000, headPlace: 10_020, isFull: false, now: 1 })
  expect(position.at).toBe(69)
})

test('after a full scan from a lowered position the next one continues after its events', () => {
  const position = createInboxPosition()
  position.recordPass({ from: 0, headPlace: 50_000, isFull: true, now: 0 })
  position.lower(70)
  position.recordPass({ from: 69, headPlace: 10_100, isFull: true, now: 1 })
  expect(position.at).toBe(10_100)
  position.recordPass({ from: 10_100, headPlace: 10_300, isFull: false, now: 2 })
  expect(position.at).toBe(50_000)
})

test('a scan from the start also takes events that were committed late', () => {
  const position = createInboxPosition()
  position.recordPass({ from: 0, headPlace: 10_000, isFull: true, now: 0 })
  position.lower(70)
  position.recordPass({ from: 0, headPlace: 70, isFull: false, now: 1 })
  expect(position.at).toBe(10_000)
})
