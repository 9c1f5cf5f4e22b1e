import { throwClosed } from '../core/async/closed.ts'
import { checkOptions } from '../core/options.ts'
import type { Executor } from '../database/connections/executor.ts'
import { isRetryableUnlessQueueFull, withRetries } from '../database/connections/with-retries.ts'
import type { Notifier } from '../database/notifier/notifier.ts'
import { InvalidOptionError } from '../errors.ts'
import { channelName } from './channel-name.ts'
import { createListener } from './listener.ts'
import type { Listener } from './listener.ts'
import { createNotify } from './notify.ts'
import type { Notify } from './notify.ts'

/**
 * Channels send text to all processes that listen at the moment, and store nothing. They are
 * PostgreSQL's notifications, under names that no other schema or prefix uses. All listeners of a
 * client share one connection.
 */
export interface Channels {
  readonly notify: Notify
  listen(channel: string, options?: ListenOptions): Listener
  close(): void
}

/** Options for `mill.listen`. */
export interface ListenOptions {
  /** Ends the iteration without an error when it aborts. */
  signal?: AbortSignal | undefined
}

export interface ChannelsOptions {
  readonly executor: Executor
  readonly wake: 'listen' | 'poll'
  readonly notifier: () => Notifier
}

export function createChannels({ executor, wake, notifier }: ChannelsOptions): Channels {
  const { clock, namespace } = executor
  const listeners = new Set<Listener>()
  let isClosed = false

  return {
    notify: createNotify(namespace, (work) => {
      return withRetries({ clock, isTransient: isRetryableUnlessQueueFull }, () =>
        work(executor.lane('enqueue')),
      )
    }),
    listen(channel, options = {}) {
      checkOptions('listen()', options, ['signal'])
      const name = channelName(namespace, channel)
      if (isClosed) throwClosed()
      if (wake === 'poll') throw new InvalidOptionError('wake', wake, NEEDS_LISTENING)
      const listener = createListener({
        subscribe: (channelListener) => notifier().listen(name, channelListener),
        signal: options.signal,
        onClosed: () => listeners.delete(listener),
      })
      listeners.add(listener)
      if (isClosed || options.signal?.aborted === true) void listener.close()
      return listener
    },
    close() {
      isClosed = true
      for (const each of listeners) void each.close()
    },
  }
}

const NEEDS_LISTENING =
  "mill.listen() needs a listening connection, and this client has none. Open a client with wake: 'listen', directly on the server and not through a pooler."
