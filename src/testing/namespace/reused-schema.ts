import { AsyncResource } from 'node:async_hooks'
import { rejectClosed } from '../../core/async/closed.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import type { Row, Session, SessionOptions, Value } from '../../database/database.ts'
import { afterRealTime } from '../../core/time/clock.ts'
import { keptOpen } from '../test-client.ts'
import { acquireSchema } from './schemas.ts'
import { openSession } from './test-namespace.ts'
import type { TestNamespace } from './test-namespace.ts'

/** A schema whose sessions outlive its clients, because connecting takes longer than a case of `crashTest`. */
export interface ReusedSchema extends TestNamespace {
  query(text: string, values: readonly Value[]): Promise<readonly Row[]>
  /** Whether the server owes a response. */
  isBusy(): boolean
  close(): Promise<void>
}

const CLOSE_TIMEOUT_MS = 5_000

export async function acquireReusedSchema(url: string): Promise<ReusedSchema> {
  const { engine, schema, empty, release } = await acquireSchema(url)
  const idle = new Map<Session, string>()
  let pending = 0
  let own: Promise<Session> | undefined

  // Detached, so that these sockets and timers do not count as those of a handler.
  function track<T>(work: () => Promise<T>, count = 1): Promise<T> {
    pending += count
    return runDetached(work).finally(() => (pending -= count))
  }

  async function connect(options: SessionOptions): Promise<Session> {
    const key = JSON.stringify(options)
    const [found] = [...idle].find(([each, eachKey]) => eachKey === key && !each.isLost) ?? []
    const session = found ?? (await track(() => engine.connect(options)))
    idle.delete(session)
    let closing: Promise<void> | undefined
    const use = <T>(work: () => Promise<T>) => (closing ? rejectClosed() : track(work))
    const close = () => (closing ??= track(() => recycle(session, key)))
    return {
      query: (query) => use(() => session.query(query)),
      execute: (text) => use(() => session.execute(text)),
      transaction(work) {
        const bound = AsyncResource.bind(work)
        const run: typeof work = (tx) =>
          bound({
            query: (query) => track(() => tx.query(query)),
            execute: (text) => track(() => tx.execute(text)),
          })
        // Between its statements, a transaction waits for the caller and not for the server.
        return use(() => session.transaction((tx) => track(async () => run(tx), -1)))
      },
      get isLost() {
        return session.isLost
      },
      hasTimedOut: false,
      destroy: () => void (closing ?? session.destroy()),
      close,
      [Symbol.asyncDispose]: close,
    }
  }

  async function recycle(session: Session, key: string): Promise<void> {
    const stopTimer = afterRealTime(CLOSE_TIMEOUT_MS, () => session.destroy())
    await session
      .execute('select pg_advisory_unlock_all(); discard temp')
      .catch(() => session.destroy())
    stopTimer()
    idle.set(session, key)
  }

  return {
    engine: {
      ...keptOpen(engine),
      connect,
      listen: (...args) => track(() => engine.listen(...args)),
    },
    schema,
    empty,
    release: empty,
    query: (text, values) =>
      track(async () =>
        (await (own ??= openSession(engine))).query({ name: 'crash_test', text, values }),
      ),
    isBusy: () => pending > 0,
    close: release,
  }
}
