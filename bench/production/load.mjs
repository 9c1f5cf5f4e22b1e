// What the process of a task and its remote process have in common.
import { setTimeout as pause } from 'node:timers/promises'

/** Milliseconds of the monotonic clock, which all processes of a machine share. */
export const now = () => Number(process.hrtime.bigint()) / 1e6

export const range = (length, create) => Array.from({ length }, (_, index) => create(index))

/** Returns whether the condition came true before the timeout. */
export async function until(isDone, timeoutMs, intervalMs = 10) {
  const end = now() + timeoutMs
  while (!(await isDone())) {
    if (now() > end) return false
    await pause(intervalMs)
  }
  return true
}

/** Calls at a fixed rate, without waiting for the responses. With 0 it makes all calls at once. */
export async function atRate({ count, intervalMs }, call) {
  const start = now()
  const pending = new Set()
  for (let number = 0; number < count; number += 1) {
    const called = call(number).then(() => pending.delete(called))
    pending.add(called)
    if (intervalMs > 0) await pause(Math.max(0, start + (number + 1) * intervalMs - now()))
  }
  await Promise.all(pending)
}
