import { setMaxListeners } from 'node:events'

/** A controller whose signal may have any number of listeners. */
export function createSharedController(): AbortController {
  const controller = new AbortController()
  setMaxListeners(0, controller.signal)
  return controller
}

// A source has one listener for all its dependents, because Node warns about more than ten on a caller's signal.
const dependents = new WeakMap<AbortSignal, Set<(reason: unknown) => void>>()

function abortDependents(this: AbortSignal): void {
  for (const abort of dependents.get(this) ?? []) abort(this.reason)
}

/**
 * Replaces `AbortSignal.any`. That keeps a signal with a listener for as long as one of its sources lives, and
 * handlers rarely remove their listeners. Dispose of the result, unless its sources end with it or it is always aborted.
 */
export function anySignal(signals: readonly (AbortSignal | undefined)[]): AbortSignal & Disposable {
  const sources = signals.filter((source) => source !== undefined)
  const controller = new AbortController()
  function dispose(): void {
    for (const source of sources) {
      dependents.get(source)?.delete(abort)
      if (dependents.get(source)?.size === 0) source.removeEventListener('abort', abortDependents)
    }
  }
  function abort(reason: unknown): void {
    dispose()
    controller.abort(reason)
  }
  for (const source of sources) {
    dependents.set(source, (dependents.get(source) ?? new Set()).add(abort))
    source.addEventListener('abort', abortDependents)
  }
  const first = sources.find(({ aborted }) => aborted)
  if (first !== undefined) abort(first.reason)
  return Object.assign(controller.signal, { [Symbol.dispose]: dispose })
}

/** Calls `listener` once, as soon as one of the signals is aborted. Returns a function that unsubscribes. */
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

/** Resolves like `work`, or with undefined as soon as one of the signals is aborted. The work continues. */
export function untilAborted<T>(
  work: Promise<T>,
  signals: readonly AbortSignal[],
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const unsubscribe = onAbort(signals, () => resolve(undefined))
    work.finally(unsubscribe).then(resolve, reject)
  })
}
