import { jobChannel } from '../../src/core/contracts/job-events.ts'
import type { JobEvent } from '../../src/core/contracts/job-events.ts'

/** The job events of one client, in order. */
export interface WatchedEvents extends Disposable {
  readonly all: readonly JobEvent[]
  /** The names of a job's events, in the order of its runs. They may arrive in another order. */
  of(id: string): readonly string[]
}

export function watchJobEvents(schema: string): WatchedEvents {
  const all: JobEvent[] = []
  const listener = (message: unknown): void => {
    if (isEventOf(message, schema)) all.push(message)
  }
  jobChannel.subscribe(listener)
  return {
    all,
    of(id) {
      const own = all.filter((each) => each.id === id)
      return own.toSorted((one, other) => one.run - other.run).map(({ event }) => event)
    },
    [Symbol.dispose]() {
      jobChannel.unsubscribe(listener)
    },
  }
}

function isEventOf(message: unknown, schema: string): message is JobEvent {
  if (typeof message !== 'object' || message === null || !('origin' in message)) return false
  const { origin } = message
  return typeof origin === 'object' && origin !== null && Reflect.get(origin, 'schema') === schema
}
