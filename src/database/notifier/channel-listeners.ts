import type { Listening } from '../database.ts'

/**
 * Further channels on the notifier's connection, for `mill.listen`. All listeners of a channel
 * share one LISTEN. Notifications that are sent while the connection is lost do not arrive, so each
 * listener is notified when listening starts, also after a reconnect.
 */
export interface ChannelListeners {
  /** Adds a listener. Returns a function that removes it. */
  add(channel: string, listener: ChannelListener): () => void
  /** Uses a new connection, on which notifications arrive. `onFailure` closes it. */
  begin(listening: Listening, onFailure: (error: unknown) => void): void
  /** The connection was lost, or could not be opened, because of `problem`. */
  end(problem: unknown): void
  clear(): void
}

/** The methods must not throw. */
export interface ChannelListener {
  onPayload(payload: string): void
  /** Notifications arrive from now on. Earlier ones may have been missed. */
  onBegin(): void
  /** There is no connection at present. The notifier keeps trying. */
  onProblem(problem: unknown): void
}

interface Connection {
  readonly listening: Listening
  readonly onFailure: (error: unknown) => void
  /** Channels for which the server has confirmed LISTEN. */
  readonly confirmed: Set<string>
}

export function createChannelListeners(): ChannelListeners {
  const channels = new Map<string, Set<ChannelListener>>()
  let current: Connection | undefined

  function attach(channel: string, connection: Connection): void {
    const { listening, confirmed, onFailure } = connection
    const waiting = channels.get(channel)
    const deliver = (payload: string): void => {
      for (const listener of channels.get(channel) ?? []) listener.onPayload(payload)
    }
    const begin = (): void => {
      // All listeners left in the meantime. Listeners that came later have sent their own LISTEN,
      // after the UNLISTEN.
      if (current !== connection || channels.get(channel) !== waiting) return
      confirmed.add(channel)
      for (const listener of channels.get(channel) ?? []) listener.onBegin()
    }
    listening.add(channel, deliver).then(begin, onFailure)
  }

  function detach(channel: string): void {
    channels.delete(channel)
    if (current === undefined) return
    current.confirmed.delete(channel)
    // If this fails the connection is lost, and `onFailure` or a ping reports that.
    current.listening.remove(channel).catch(() => undefined)
  }

  return {
    add(channel, listener) {
      const others = channels.get(channel)
      if (others === undefined) channels.set(channel, new Set([listener]))
      else others.add(listener)
      if (current !== undefined && others === undefined) attach(channel, current)
      else if (current?.confirmed.has(channel) === true) listener.onBegin()
      return () => {
        const remaining = channels.get(channel)
        if (remaining?.delete(listener) === true && remaining.size === 0) detach(channel)
      }
    },
    begin(listening, onFailure) {
      current = { listening, onFailure, confirmed: new Set() }
      for (const channel of channels.keys()) attach(channel, current)
    },
    end(problem) {
      current = undefined
      for (const each of channels.values()) for (const listener of each) listener.onProblem(problem)
    },
    clear: () => channels.clear(),
  }
}
