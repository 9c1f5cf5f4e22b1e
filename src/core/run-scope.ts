import { AsyncLocalStorage } from 'node:async_hooks'

/**
 * Which run the current code belongs to. No `finally` runs when a workflow is suspended, so the worker
 * has to track the handler's locks and release them itself.
 *
 * Before Node 24 an `AsyncLocalStorage` slows down every promise of the process while it is enabled.
 * So a scope is created only for kinds that are, or may turn out to be, workflows.
 */
export interface RunScope {
  readonly locks: Set<ScopedLock>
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
const isWorkflowByKind = new WeakMap<object, boolean>()
/** Locks that were taken outside of any scope, and when. */
const unscopedLocks = new Map<ScopedLock, number>()
let openScopes = 0
let hasWorkflows = false

export function createRunScope(): RunScope {
  openScopes += 1
  return { locks: new Set(), isAbandoned: false }
}

/** A scope for a run of this kind. Undefined if the kind is not a workflow so far. */
export function scopeFor(kind: object): RunScope | undefined {
  return isWorkflowByKind.get(kind) === false ? undefined : createRunScope()
}

/** From now on every run of the kind gets a scope. */
export function markAsWorkflow(kind: object): void {
  isWorkflowByKind.set(kind, true)
  hasWorkflows = true
}

/**
 * To be called when a run with a scope has ended. Only a handler that returned shows that its kind
 * is not a workflow: a failed run may not have reached its first step.
 */
export function closeScope(kind: object, hasReturned: boolean): void {
  if (hasReturned && !isWorkflowByKind.has(kind)) isWorkflowByKind.set(kind, false)
  openScopes -= 1
  if (openScopes === 0 && !hasWorkflows) frames.disable()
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
export function registerLock(lock: ScopedLock, now: number): () => void {
  const scope = currentScope()
  if (scope === undefined) {
    unscopedLocks.set(lock, now)
    return () => void unscopedLocks.delete(lock)
  }
  scope.locks.add(lock)
  if (scope.isAbandoned) {
    // The caller has to finish creating the lock first.
    void Promise.resolve().then(scope.onLateLock)
    scope.onLateLock = undefined
  }
  return () => void scope.locks.delete(lock)
}

/** Releases the locks of a handler that will not continue. */
export function abandonScope(scope: RunScope): void {
  scope.isAbandoned = true
  for (const lock of scope.locks) lock.revoke()
}

/** Whether a lock taken outside any scope, at or after `since`, is still held. */
export function hasUnscopedLock(since: number): boolean {
  return [...unscopedLocks.values()].some((takenAt) => takenAt >= since)
}
