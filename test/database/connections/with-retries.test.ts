import { expect, test } from 'vitest'
import { createManualClock } from '../../../src/core/time/manual-clock.ts'
import type { ManualClock } from '../../../src/core/time/manual-clock.ts'
import { withRetries } from '../../../src/database/connections/with-retries.ts'
import { DatabaseError } from '../../../src/errors.ts'

function failed(facts: { retryable: boolean; outcomeUnknown?: boolean }): DatabaseError {
  return new DatabaseError('no', {
    sqlstate: null,
    statement: 's',
    outcomeUnknown: false,
    ...facts,
  })
}

const transient = failed({ retryable: true })
const turn = () => new Promise((resolve) => setImmediate(resolve))

/** Moves the clock whenever something waits on it, until `done`. */
async function advanceUntilSettled(clock: ManualClock, done: Promise<unknown>): Promise<void> {
  let isDone = false
  const finish = () => {
    isDone = true
  }
  done.then(finish, finish)
  while (!isDone) {
    await turn()
    if (clock.timers > 0) clock.advance(50)
  }
}

test('work that succeeds is done once, without a pause', async () => {
  let calls = 0
  const clock = createManualClock(0)
  const result = await withRetries({ clock, until: () => 1_000 }, async (isUncertain) => {
    calls += 1
    await turn()
    return isUncertain
  })
  expect([result, calls, clock.now()]).toEqual([false, 1, 0])
})

test('after a transient failure the work is retried, with delays that double up to a second', async () => {
  const clock = createManualClock(0)
  const at: number[] = []
  const done = withRetries({ clock, until: () => 60_000 }, async () => {
    at.push(clock.now())
    await turn()
    if (at.length < 9) throw transient
    return 'done'
  })
  await advanceUntilSettled(clock, done)
  expect(await done).toBe('done')
  const pauses = at.slice(1).map((each, index) => each - (at[index] ?? 0))
  expect(pauses).toEqual([50, 100, 200, 400, 800, 1_000, 1_000, 1_000])
  expect(clock.timers).toBe(0)
})

test('once an attempt may have taken effect, all later attempts get isUncertain', async () => {
  const clock = createManualClock(0)
  const uncertain: boolean[] = []
  const done = withRetries({ clock, until: () => 60_000 }, async (isUncertain) => {
    uncertain.push(isUncertain)
    await turn()
    if (uncertain.length === 1) throw transient
    if (uncertain.length === 2) throw failed({ retryable: true, outcomeUnknown: true })
    if (uncertain.length === 3) throw transient
  })
  await advanceUntilSettled(clock, done)
  await done
  expect(uncertain).toEqual([false, false, true, true])
})

test('a permanent failure is thrown at once', async () => {
  const clock = createManualClock(0)
  for (const error of [failed({ retryable: false }), new Error('a bug')]) {
    let calls = 0
    const done = withRetries({ clock, until: () => 60_000 }, async () => {
      calls += 1
      await turn()
      throw error
    })
    await expect(done).rejects.toBe(error)
    expect(calls).toBe(1)
  }
})

test('when time is up the last error is thrown, and no pause ends later than that', async () => {
  const clock = createManualClock(0)
  let calls = 0
  const done = withRetries({ clock, until: () => 400 }, async () => {
    calls += 1
    await turn()
    throw calls === 4 ? failed({ retryable: true, outcomeUnknown: true }) : transient
  })
  await advanceUntilSettled(clock, done)
  await expect(done).rejects.toMatchObject({ outcomeUnknown: true })
  expect([calls, clock.now()]).toEqual([4, 350])
})

test('when time is up after an attempt that may have taken effect, the error says so, however the last attempt failed', async () => {
  const clock = createManualClock(0)
  let calls = 0
  const done = withRetries({ clock, until: () => 400 }, async () => {
    calls += 1
    await turn()
    throw calls === 1 ? failed({ retryable: true, outcomeUnknown: true }) : transient
  })
  await advanceUntilSettled(clock, done)
  await expect(done).rejects.toMatchObject({ outcomeUnknown: true, cause: transient })
})

test('if time is up from the start there is one attempt', async () => {
  let calls = 0
  const done = withRetries({ clock: createManualClock(0), until: () => -5 }, async () => {
    calls += 1
    await turn()
    throw transient
  })
  await expect(done).rejects.toBe(transient)
  expect(calls).toBe(1)
})

test('an aborted signal ends the pause: there is one last attempt, whose outcome counts', async () => {
  const clock = createManualClock(0)
  const controller = new AbortController()
  let calls = 0
  const done = withRetries({ clock, until: () => 60_000, signal: controller.signal }, async () => {
    calls += 1
    await turn()
    if (calls < 2) throw transient
    return calls
  })
  await turn()
  await turn()
  controller.abort()
  expect(await done).toBe(2)
  expect([clock.now(), clock.timers]).toEqual([0, 0])
})

test('errors other than DatabaseError are never retried, even with retryable: true', async () => {
  const error = Object.assign(new Error('no'), { retryable: true })
  const done = withRetries({ clock: createManualClock(0), until: () => 60_000 }, () =>
    Promise.reject(error),
  )
  await expect(done).rejects.toBe(error)
})

test('the caller decides what is transient and until when to retry, and is notified of each failure', async () => {
  const clock = createManualClock(0)
  const failures: unknown[] = []
  let until = 100
  const options = {
    clock,
    until: () => until,
    isTransient: (error: DatabaseError) => !error.retryable,
    onFailure: (error: DatabaseError) => {
      failures.push(error)
      until = 400
    },
  }
  const error = failed({ retryable: false })
  const done = withRetries(options, () => Promise.reject(error))
  await advanceUntilSettled(clock, done)
  await expect(done).rejects.toBe(error)
  // Attempts at 0, 50, 150 and 350 ms. The next one would be at 750 ms.
  expect([failures.length, clock.now()]).toEqual([3, 350])
  await expect(withRetries(options, () => Promise.reject(transient))).rejects.toBe(transient)
})
