import { setMaxListeners } from 'node:events'

/** A controller whose signal may have any number of listeners. */
export function createSharedController(): AbortController {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)
  return controller
}

/**
 * Calls `listener` once, as soon as one of the signals is aborted. Returns a function that unsubscribes.
 * `AbortSignal.any` cannot do that, and on Node 20 it leaks memory in a signal that lives long.
 */
export function onAbort(
  signals: readonly AbortSignal[],
  listener: (reason: unknown) => void,
): () => void {
  function unsubscribe(): void {
    for (const signal of signals) signal.removeEventListener('abort', check)
  }
  function check(): void {
    const first = signals.find(({ aborted }) => aborted)
    if (first === undefined) return
    unsubscribe()
    listener(first.reason)
  }
  for (const signal of signals) signal.addEventListener('abort', check)
  check()
  return unsubscribe
}
