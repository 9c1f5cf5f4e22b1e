import { ContextResource } from './context-resource.ts'

const detached = new ContextResource('millrace.detached')

/**
 * Calls a function outside of the current async context. Workers, connections and loops live on after
 * the request that started them. Without this, all their work would count as part of that request,
 * and would keep its `AsyncLocalStorage` in memory.
 */
export function runDetached<Args extends unknown[], Result>(
  work: (...args: Args) => Result,
  ...args: Args
): Result {
  return detached.runInAsyncScope(work, undefined, ...args)
}
