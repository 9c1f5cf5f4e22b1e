// Test runners replace `nextTick` and `queueMicrotask` with fakes that stand still. So only this file may use them.
// oxlint-disable-next-line no-restricted-imports -- read once, when this module loads
import process, { nextTick } from 'node:process'

// Jest gives each test file a copy of `process`, and with `enableGlobally` it fakes the copy before any module loads.
// The process outside its sandbox stays real.
const realNextTick: typeof nextTick =
  process.env['JEST_WORKER_ID'] === undefined
    ? nextTick
    : process.getBuiltinModule('node:vm').runInThisContext('process.nextTick')

/** Resolves in the next tick. If a microtask calls it, that is after all other microtasks, and before any timer or I/O. */
export function waitForTick(): Promise<void> {
  return new Promise((resolve) => realNextTick(resolve))
}

/** Calls `task` when `queueMicrotask` would. */
export function runInMicrotask(task: () => void): void {
  void Promise.resolve().then(task)
}
