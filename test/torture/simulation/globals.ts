// Replaces what differs between two runs of a Node program. Libraries of fake timers cannot stop the
// timers of one host, and do not keep the async context of a callback.
import { AsyncResource } from 'node:async_hooks'
import crypto from 'node:crypto'
import os from 'node:os'
import timers from 'node:timers'
import timerPromises from 'node:timers/promises'
import type { Random } from '../random.ts'
import { EPOCH_MS } from './scheduler.ts'
import type { Scheduler, Task } from './scheduler.ts'

type Callback = (...args: unknown[]) => void

interface Timer {
  ref(): Timer
  unref(): Timer
  refresh(): Timer
  close(): void
}

// Above 0, so that a loop of immediates lets time pass.
const IMMEDIATE_MS = 0.01

export function replaceTimers(scheduler: Scheduler): void {
  function start(callback: () => void, ms: number, repeats = false): Timer {
    const context = new AsyncResource('SimulatedTimer')
    const host = scheduler.currentHost()
    let task: Task | undefined
    function fire(): void {
      if (repeats) timer.refresh()
      context.runInAsyncScope(callback)
    }
    const timer: Timer = {
      ref: () => timer,
      unref: () => timer,
      refresh() {
        timer.close()
        task = scheduler.schedule(scheduler.now() + ms, fire, host)
        return timer
      },
      close: () => task?.cancel(),
    }
    return timer.refresh()
  }

  function pause(ms: number, value: unknown, signal?: AbortSignal): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const abort = (): void => reject(new DOMException('The operation was aborted', 'AbortError'))
      if (signal?.aborted) abort()
      signal?.addEventListener('abort', abort)
      start(() => {
        signal?.removeEventListener('abort', abort)
        resolve(value)
      }, ms)
    })
  }

  for (const target of [globalThis, timers]) {
    Object.assign(target, {
      setTimeout: (callback: Callback, ms?: number, ...args: unknown[]) =>
        start(() => callback(...args), delayOf(ms)),
      setInterval: (callback: Callback, ms?: number, ...args: unknown[]) =>
        start(() => callback(...args), delayOf(ms), true),
      setImmediate: (callback: Callback, ...args: unknown[]) =>
        start(() => callback(...args), IMMEDIATE_MS),
      clearTimeout: clear,
      clearInterval: clear,
      clearImmediate: clear,
    })
  }
  Object.assign(timerPromises, {
    setTimeout: (ms?: number, value?: unknown, options?: { signal?: AbortSignal }) =>
      pause(delayOf(ms), value, options?.signal),
    setImmediate: (value: unknown) => pause(IMMEDIATE_MS, value),
  })
}

export function replaceClocks({ now }: Scheduler): void {
  Date.now = () => EPOCH_MS + Math.floor(now())
  globalThis.Date = new Proxy(Date, {
    construct: (target, args) => Reflect.construct(target, args.length > 0 ? args : [Date.now()]),
  })
  performance.now = now
  process.hrtime.bigint = () => BigInt(Math.floor(now() * 1e6))
  os.uptime = () => now() / 1_000
}

export function replaceRandomness(random: Random): void {
  function fill<T extends Uint8Array | Uint32Array>(array: T): T {
    for (const index of array.keys()) array[index] = random() * 2 ** 32
    return array
  }
  Math.random = random
  Object.assign(globalThis.crypto, { getRandomValues: fill })
  Object.assign(crypto, {
    randomBytes: (size: number) => fill(Buffer.alloc(size)),
    randomUUID: () => fill(Buffer.alloc(16)).toString('hex'),
  })
  // A worker's id contains both.
  os.hostname = () => 'host'
  Object.defineProperty(process, 'pid', { value: 1 })
}

/** As in Node, a delay that is out of range becomes 1 ms. */
function delayOf(ms = 1): number {
  return ms >= 1 && ms < 2 ** 31 ? ms : 1
}

function clear(timer: Timer | null | undefined): void {
  timer?.close()
}
