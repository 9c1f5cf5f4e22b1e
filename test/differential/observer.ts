import { setTimeout as pause } from 'node:timers/promises'
import { gate } from '../support/gate.ts'
import { until } from '../support/until.ts'

/** Records what the handlers of one side do. */
export interface Observer {
  log(event: unknown): void
  /** Logs the event, and throws. */
  fail(event: unknown): never
  /** Logs the event, and waits for `release`. */
  hold(event: string): Promise<void>
  release(): void
  /** Waits for `count` events and a little longer, so that the result includes surplus ones. */
  logged(count: number): Promise<unknown[]>
  /** The same as sorted strings, for events whose order is not defined. */
  sorted(count: number): Promise<string[]>
  /** Called at the end of the scenario, the last one first. */
  defer(close: () => unknown): void
}

// Longer than the polling interval of each peer. A slow machine may miss a surplus event, but cannot see a false one.
const QUIET_MS = 700

export function createObserver(): Observer & AsyncDisposable {
  const events: unknown[] = []
  const closers: (() => unknown)[] = []
  const held = gate()
  const log = (event: unknown): void => void events.push(event)

  async function logged(count: number): Promise<unknown[]> {
    await until(() => events.length >= count).catch(() => {
      throw new Error(`expected ${count} events, got ${JSON.stringify(events)}`)
    })
    await pause(QUIET_MS)
    return [...events]
  }

  return {
    log,
    logged,
    fail(event) {
      log(event)
      throw new Error('broken')
    },
    hold(event) {
      log(event)
      return held.enter(event)
    },
    release: held.open,
    sorted: async (count) => (await logged(count)).map(String).toSorted(),
    defer: (close) => void closers.unshift(close),
    async [Symbol.asyncDispose]() {
      held.open()
      for (const close of closers) await close()
    },
  }
}
