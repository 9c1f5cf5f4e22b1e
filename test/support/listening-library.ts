import type { Engine, ListenHandlers, Listening, Session } from '../../src/database/database.ts'
import { EMPTY_QUEUE } from '../../src/database/notifier/notification-queue.ts'
import type { NotifyQueue } from '../../src/database/notifier/notification-queue.ts'

/** A database library whose connections the test opens and breaks. */
export interface Library {
  readonly engine: Engine
  /** How many listening connections were requested so far. */
  readonly attempts: number
  /** Those that are open. */
  readonly open: number
  reject(error: Error | undefined): void
  /** Delivers nothing from now on, as a pooler does. */
  dropsNotifications: boolean
  isHalfOpen: boolean
  /** The usage of the notification queue that the server reports. */
  queue: NotifyQueue
  lose(): void
  notify(payload: string): void
}

const nothing = async () => {}
const MORE_CHANNELS = { add: nothing, remove: nothing }

export function createListeningLibrary(): Library {
  const live = new Set<ListenHandlers>()
  let attempts = 0
  let rejection: Error | undefined
  const notify = (payload: string) => {
    if (!self.dropsNotifications) for (const handlers of live) handlers.onNotification(payload)
  }
  const listening = (handlers: ListenHandlers): Listening => {
    const close = async () => void live.delete(handlers)
    return {
      close,
      [Symbol.asyncDispose]: close,
      ...MORE_CHANNELS,
      async ping() {
        if (!self.isHalfOpen) return self.queue
        live.delete(handlers)
        handlers.onLost(new Error('no response'))
        throw new Error('no response')
      },
    }
  }
  const prover: Session = {
    query: async () => {
      notify('proof')
      return []
    },
    execute: nothing,
    transaction: () => Promise.reject(new Error('not here')),
    isLost: false,
    hasTimedOut: false,
    destroy: () => undefined,
    close: nothing,
    [Symbol.asyncDispose]: nothing,
  }
  const engine: Engine = {
    driver: 'node-postgres',
    isSingleConnection: false,
    connect: async () => prover,
    listen: async (_channel, handlers) => {
      attempts += 1
      if (rejection !== undefined) throw rejection
      live.add(handlers)
      return listening(handlers)
    },
    close: nothing,
    [Symbol.asyncDispose]: nothing,
  }
  const self: Library = {
    engine,
    get attempts() {
      return attempts
    },
    get open() {
      return live.size
    },
    reject: (error) => {
      rejection = error
    },
    dropsNotifications: false,
    isHalfOpen: false,
    queue: EMPTY_QUEUE,
    lose: () => {
      for (const handlers of Array.from(live)) {
        live.delete(handlers)
        handlers.onLost(new Error('lost'))
      }
    },
    notify,
  }
  return self
}
