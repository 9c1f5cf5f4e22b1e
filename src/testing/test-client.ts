import { clearInterval, setInterval } from 'node:timers'
import { Client, connect } from '../client.ts'
import type { Clock } from '../core/time/clock.ts'
import { SHUTDOWN_GRACE_MS } from '../core/async/closing.ts'
import { resetLastId } from '../core/id.ts'
import { createManualClock } from '../core/time/manual-clock.ts'
import type { Engine } from '../database/database.ts'
import { ClosedError } from '../errors.ts'
import type { Mill } from '../mill.ts'
import type { OpenSettings } from '../open-options.ts'
import type { Worker } from '../worker/api.ts'
import type { WorkerContext } from '../worker/worker-context.ts'
import { DrainError } from './drain/drain-error.ts'
import type { TestNamespace } from './namespace/test-namespace.ts'

/** An ordinary client on a manual clock. It lives until the next `reset()` or `close()`. */
export interface TestClient {
  readonly client: Mill
  readonly clock: Clock
  /** The workers that the test has created and not stopped. */
  readonly workers: ReadonlySet<Worker>
  context(): WorkerContext
  /** Does nothing if the clock is there already. */
  moveTo(time: number): void
  /** Runs the only drain of this client. `close` aborts its signal, and waits for it. */
  draining<T>(work: (closed: AbortSignal) => Promise<T>): Promise<T>
  close(): Promise<void>
}

export interface TestClientSetup {
  readonly namespace: TestNamespace
  readonly settings: OpenSettings
  readonly start: number
  readonly onTime: ((now: Date) => unknown) | undefined
}

// In real milliseconds: how long a closing client waits for a handler that does not end.
const CLOSE_TIMEOUT_MS = 500

// Checking the tables again would take as long as a short test.
const checked = new WeakSet<TestNamespace>()

// The ids of a process only grow, and lists search by the time in them. They may be reset only
// between tests, since they also decide the order of jobs.
const openClients = new Set<Mill>()

export async function startTestClient(setup: TestClientSetup): Promise<TestClient> {
  const { namespace, settings, start, onTime } = setup
  onTime?.(new Date(start))
  const clock = Object.assign(createManualClock(start), { isTestKit: true })
  const { engine, schema } = namespace
  const isChecked = checked.has(namespace)
  const client = await connect(keptOpen(engine), { ...settings, schema, isChecked }, clock)
  checked.add(namespace)
  if (openClients.size === 0) resetLastId()
  openClients.add(client)
  const { context, own: workers } = Client.workersOf(client)
  const closed = new AbortController()
  let drain: Promise<unknown> | undefined
  return {
    client,
    clock,
    workers,
    context,
    moveTo(time) {
      if (time <= clock.now()) return
      onTime?.(new Date(time))
      clock.leap(time - clock.now())
    },
    async draining(work) {
      closed.signal.throwIfAborted()
      if (drain !== undefined)
        throw new DrainError('another drain() is running. Await it first.', [])
      const running = work(closed.signal).finally(() => (drain = undefined))
      drain = running
      return running
    },
    async close() {
      closed.abort(new ClosedError())
      // Grace periods would never end on a frozen clock.
      const timer = setInterval(() => clock.leap(SHUTDOWN_GRACE_MS), CLOSE_TIMEOUT_MS)
      await drain?.catch(() => undefined)
      await client.close().finally(() => {
        clearInterval(timer)
        openClients.delete(client)
        if (openClients.size === 0) resetLastId()
      })
    },
  }
}

/** A client closes its engine, but the next client needs this one. */
export function keptOpen(engine: Engine): Engine {
  return {
    driver: engine.driver,
    isSingleConnection: engine.isSingleConnection,
    connect: (options) => engine.connect(options),
    listen: (channel, handlers) => engine.listen(channel, handlers),
    close: () => Promise.resolve(),
    [Symbol.asyncDispose]: () => Promise.resolve(),
  }
}
