import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { Session } from '../../../src/database/database.ts'
import { createSession } from '../../../src/database/drivers/session.ts'
import { createMutex } from '../../../src/database/drivers/mutex.ts'
import { createConnectionBudget } from '../../../src/database/connections/connection-budget.ts'
import { createLaneConnection } from '../../../src/database/connections/lane-connection.ts'

function session(): Session {
  let isClosed = false
  const end = (): void => {
    isClosed = true
  }
  const wire = {
    query: async () => [],
    execute: async () => undefined,
    get isClosed() {
      return isClosed
    },
    destroy: end,
    end: async () => end(),
  }
  return createSession(wire, { runExclusive: createMutex(), timeoutMs: 1_000 })
}

test('only a lost connection makes the clock uncertain, not one that was given to another lane', async () => {
  const clock = createManualClock(0)
  const reconnects: boolean[] = []
  const connection = createLaneConnection({
    clock,
    now: clock.now,
    connect: async () => session(),
    connected(opened, isReconnect) {
      reconnects.push(isReconnect)
      const health = { session: opened, running: 0, lastResponse: 0 }
      return { session: opened, health, lastResponseAt: 0, clockJumps: 0, check: undefined }
    },
    borrow: () => undefined,
    makeRoom: () => false,
    onShared: () => undefined,
  })
  await connection.get()
  connection.giveUp()
  const second = await connection.get()
  second.session.destroy()
  await connection.get()
  expect(reconnects).toEqual([false, false, true])
})

test('a connection that is evicted as soon as it opens still serves those who waited for it', async () => {
  const clock = createManualClock(0)
  const budget = createConnectionBudget(4)
  const mockSession = session()
  const connection = createLaneConnection({
    clock,
    now: clock.now,
    connect: async () => mockSession,
    connected() {
      const health = { session: mockSession, running: 0, lastResponse: 0 }
      return { session: mockSession, health, lastResponseAt: 0, clockJumps: 0, check: undefined }
    },
    borrow: () => undefined,
    makeRoom: () => false,
    onShared: () => undefined,
    budget: { tryAcquire: budget.tryAcquire, host: () => Promise.reject(new Error('no host')) },
  })
  const opened = connection.get()
  const permit = budget.acquire(new AbortController().signal)
  expect((await opened).session).toBe(mockSession)
  await permit
  expect(mockSession.isLost).toBe(true)
})
