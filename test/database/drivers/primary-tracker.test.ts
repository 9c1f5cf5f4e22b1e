import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import { createPrimaryTracker } from '../../../src/database/drivers/primary-tracker.ts'

function setupTracker() {
  const clock = createManualClock(0)
  const tracker = createPrimaryTracker(clock.after)
  /** Returns whether the connection is retired. */
  function connect(server: string, mode: 'writable' | 'read-only', isListener = false) {
    const wire = { isClosed: false, destroy() {} }
    tracker.add(wire, { server, isWritable: mode === 'writable', isListener })
    return () => tracker.isRetired(wire)
  }
  return { clock, connect }
}

test('a connection to a standby never retires one to the primary', () => {
  const { clock, connect } = setupTracker()
  const isRetired = connect('primary', 'writable')
  connect('standby', 'read-only')
  clock.advance(600_000)
  expect(isRetired()).toBe(false)
})

test('a connection that reaches the old server again is retired after a pause', () => {
  const { clock, connect } = setupTracker()
  connect('blue', 'writable')
  connect('green', 'writable')
  const isRetired = connect('blue', 'read-only')
  expect(isRetired()).toBe(false)
  clock.advance(1_000)
  expect(isRetired()).toBe(true)
})

test('a balanced address ends up with one round a minute, which does not delay a real switch', () => {
  const { clock, connect } = setupTracker()
  const rounds: number[] = []
  let open: (() => boolean)[] = []
  for (let second = 0; second < 200; second += 1) {
    open.push(connect('a', 'writable'), connect('b', 'writable'))
    if (open.some((isRetired) => isRetired())) rounds.push(second)
    open = open.filter((isRetired) => !isRetired())
    clock.advance(1_000)
  }
  expect(rounds).toEqual([0, 1, 3, 7, 15, 31, 63, 123, 183])
  connect('green', 'writable')
  expect(open.every((isRetired) => isRetired())).toBe(true)
})

test('a server that accepts writes again gets new sessions, and keeps its listener', () => {
  const { connect } = setupTracker()
  const connections = [connect('a', 'read-only'), connect('a', 'read-only', true)]
  connect('a', 'writable')
  expect(connections.map((isRetired) => isRetired())).toEqual([true, false])
})

test('a primary that has turned read-only retires nothing', () => {
  const { connect } = setupTracker()
  connect('blue', 'writable')
  connect('blue', 'read-only')
  expect(connect('green', 'read-only')()).toBe(false)
})
