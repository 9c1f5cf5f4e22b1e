import { afterEach, expect, test, vi } from 'vitest'
import { withTimeout } from '../../../src/database/drivers/deadline.ts'

afterEach(() => {
  vi.useRealTimers()
})

test('a response at the last moment is not late, and no error follows', async () => {
  const late = vi.fn<() => Error>(() => new Error('late'))
  let respond: ((text: string) => void) | undefined
  const pending = new Promise<string>((resolve) => {
    respond = resolve
  })
  const response = withTimeout(5, pending, late)
  setTimeout(() => respond?.('there'), 5)
  // The process is busy until both timers are over, so they fire in the same turn, the deadline first.
  const busyUntil = performance.now() + 20
  while (performance.now() < busyUntil);
  expect(await response).toBe('there')
  await new Promise((resolve) => setImmediate(resolve))
  expect(late).not.toHaveBeenCalled()
})

test('a deadline still passes if a test replaces the timers of the process', async () => {
  vi.useFakeTimers()
  const never = new Promise<never>(() => undefined)
  await expect(withTimeout(5, never, () => new Error('late'))).rejects.toThrow('late')
})
