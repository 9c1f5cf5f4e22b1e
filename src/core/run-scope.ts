import { AsyncLocalStorage } from 'node:async_hooks'

/**
 * Which run the current code belongs to (docs/adr/0038). Timers and sockets keep the scope that they were created in,
 * so it does not refer to the run or its input.
 */
export interface RunScope {
  /** Only for the call of a batch handler and for deferred functions: the runs that they work for. */
  readonly members: readonly RunScope[] | undefined
  /** No `finally` runs when a workflow is suspended, so the worker releases these itself. */
  locks: Set<ScopedLock> | undefined
  /** The handler will not continue, and none of its steps is running. */
  isAbandoned: boolean
  /**
   * Called once, for the first lock taken after the handler was abandoned. Later locks may come
   * from a timer that the handler left running.
   */
  onLateLock?: (() => void) | undefined
}

export interface ScopedLock {
  /** Notifies the holder that the lock is lost, and releases it. */
  revoke(): void
}

interface ScopeFrame {
  readonly scope: RunScope
  /** The function that the code is in, such as a step. Null: the handler itself. */
  readonly section: string | null
  /** The function has ended. Timers and connections that outlive it belong to no run. */
  hasEnded: boolean
}

const frames = new AsyncLocalStorage<ScopeFrame>()

export function createRunScope(members?: readonly RunScope[]): RunScope {
  return { members, locks: undefined, isAbandoned: false }
}

/** The runs that have started the current code. They may have ended. */
export function currentRuns(): readonly RunScope[] {
  const scope = frames.getStore()?.scope
  return scope === undefined ? [] : (scope.members ?? [scope])
}

export function inScope<T>(scope: RunScope, work: () => T): T {
  return frames.run({ scope, section: null, hasEnded: false }, work)
}

function currentScope(): RunScope | undefined {
  const frame = frames.getStore()
  return frame?.hasEnded === false ? frame.scope : undefined
}

/** Unlike a step, this section is not recorded, so every replay executes it again. */
export const LOCK_SECTION = 'mill.withLock()'

/** Calls a function in which no workflow method may be used. `section` names it in the error. */
export async function inSection<T>(
  section: string,
  work: () => T | Promise<T>,
  scope: RunScope | undefined = currentScope(),
): Promise<T> {
  if (scope === undefined || sectionOf(scope) !== null) return work()
  const frame: ScopeFrame = { scope, section, hasEnded: false }
  try {
    return await frames.run(frame, async () => work())
  } finally {
    frame.hasEnded = true
  }
}

/** The outermost section of this scope that the current code is in, or null. */
export function sectionOf(scope: RunScope): string | null {
  const frame = frames.getStore()
  return frame?.scope === scope && !frame.hasEnded ? frame.section : null
}

/** Registers a lock with the current run, until the returned function is called. */
export function registerLock(lock: ScopedLock): () => void {
  const scope = currentScope()
  if (scope === undefined) return () => undefined
  const locks = (scope.locks ??= new Set()).add(lock)
  if (scope.isAbandoned) {
    // The caller has to finish creating the lock first.
    void Promise.resolve().then(scope.onLateLock)
    scope.onLateLock = undefined
  }
  return () => void locks.delete(lock)
}

/** Releases the locks of a handler that will not continue. */
export function abandonScope(scope: RunScope): void {
  scope.isAbandoned = true
  for (const lock of scope.locks ?? []) lock.revoke()
}
