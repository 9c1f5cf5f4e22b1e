import { secureRandom } from '../../core/id.ts'
import { runDetached } from '../../core/async/run-detached.ts'
import type { Executor } from '../connections/executor.ts'
import { createDisabledNotifier } from './disabled-notifier.ts'
import { createMemberNotifier } from './member-notifier.ts'
import { createNotifier } from './notifier.ts'
import type { Notifier } from './notifier.ts'
import type { Relay } from './relay.ts'

/**
 * The one notifier of a client. It is created at the first `get`, so a client that only enqueues
 * opens no connection for it.
 */
export interface SharedNotifier {
  get(): Notifier
  /** The same, for workers and consumers, which depend on deferred hints. */
  getWithRelay(): Notifier
  readonly isCreated: boolean
  close(): Promise<void>
}

/** A member of a fleet passes the notifier of its `database`. */
export function createSharedNotifier(
  executor: Executor,
  wake: 'listen' | 'poll',
  database?: SharedNotifier,
): SharedNotifier {
  const { engine, clock, namespace, origin } = executor
  const options = { clock, random: secureRandom, origin, executor }
  let isClosed = false
  let notifier: Notifier | undefined

  function get(): Notifier {
    // A notifier created after `close` would never be closed, so return a disabled one. The
    // caller soon finds out that the client is closed.
    if (isClosed && notifier === undefined) return createDisabledNotifier()
    if (wake === 'poll') notifier ??= createDisabledNotifier()
    else if (database !== undefined)
      notifier ??= createMemberNotifier(database.get(), namespace.channel)
    else notifier ??= runDetached(createNotifier, engine, namespace.channel, options)
    return notifier
  }

  return {
    get,
    getWithRelay() {
      executor.relay.watch(get())
      return retaining(get(), executor.relay)
    },
    get isCreated() {
      return notifier !== undefined
    },
    async close() {
      isClosed = true
      await notifier?.close()
    },
  }
}

/** Each subscription retains the relay, so a client whose workers and consumers have stopped sends nothing. */
function retaining(notifier: Notifier, relay: Relay): Notifier {
  return {
    subscribe(handler) {
      const unsubscribe = notifier.subscribe(handler)
      const release = relay.retain()
      return () => {
        unsubscribe()
        release()
      }
    },
    listen: (channel, listener) => notifier.listen(channel, listener),
    get isListening() {
      return notifier.isListening
    },
    get problem() {
      return notifier.problem
    },
    close: () => notifier.close(),
    [Symbol.asyncDispose]: () => notifier.close(),
  }
}
