import { clearImmediate, clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { MAX_TIMER_MS } from '../../core/time/clock.ts'

/**
 * Settles as `work` does. If that takes longer than `ms`, rejects with the error that `createError`
 * returns.
 *
 * Uses the machine's timers and not `Clock`: this limits sockets, and a test that moves its clock
 * by an hour must not close them. Responses that arrived while the process was busy or suspended
 * are read first, so they are not late.
 */
export async function withTimeout<T>(
  ms: number,
  work: Promise<T>,
  createError: () => Error,
): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  let immediate: NodeJS.Immediate | undefined
  const deadline = new Promise<never>((_resolve, reject) => {
    // A delay that no timer can hold means no limit.
    if (ms > MAX_TIMER_MS) return
    timer = setTimeout(() => {
      immediate = setImmediate(() => reject(createError()))
    }, ms)
  })
  try {
    return await Promise.race([work, deadline])
  } finally {
    clearTimeout(timer)
    clearImmediate(immediate)
  }
}

/** How long closing a connection may take. */
const CLOSE_TIMEOUT_MS = 2_000

/**
 * Closes a connection with the library's method. If the server does not respond in time, which may
 * be because it is gone, destroys the connection. Never rejects.
 */
export async function closeOrDestroy(end: Promise<unknown>, destroy: () => void): Promise<void> {
  try {
    await withTimeout(
      CLOSE_TIMEOUT_MS,
      end,
      () => new Error('the server did not close the connection in time'),
    )
  } catch {
    destroy()
  }
}
