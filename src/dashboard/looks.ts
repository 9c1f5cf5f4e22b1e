import { createHash } from 'node:crypto'
import type { Clock } from '../core/time/clock.ts'
import type { Look, Time } from './api-types/values.ts'
import { createShared, LEAST } from './shared.ts'
import type { Shared } from './shared.ts'

/** An answer as it is sent to every viewer. */
export interface Seen {
  readonly text: string
  /** A hash. It is equal if nothing changed but the time. */
  readonly tag: string
  readonly at: Time
  readonly refresh: number | null
}

/** Reads the members of an answer but for `refresh`. */
export type Read = () => Promise<{
  readonly [name: string]: unknown
  /** The time of the numbers, if they have one. */
  readonly at?: Date
  /** Whether it can change only by hand. Then `refresh` is null. */
  readonly isFinal?: boolean
}>

export interface LookOptions {
  /** What is read. Requests with the same key share an answer. */
  readonly key: string
  /** The shortest time between two reads, in milliseconds. Default 2 s. */
  readonly least?: number
}

/** The answers of the routes that many viewers ask again and again. */
export interface Looks {
  look(options: LookOptions, read: Read): Promise<Seen>
  /** Something was changed by hand. */
  expire(): void
}

/** Each has at most some hundred kilobytes. */
const KEPT = 200

export function createLooks(clock: Clock): Looks {
  const known = new Map<string, Shared<Seen>>()

  function seen({ at, isFinal = false, ...answer }: Awaited<ReturnType<Read>>, ms: number): Seen {
    const refresh = isFinal ? null : Math.round(ms)
    const head: Look = { at: (at ?? new Date(clock.now())).toISOString(), refresh }
    const tag = createHash('sha256').update(JSON.stringify(answer)).digest('base64url')
    return { text: JSON.stringify({ ...head, ...answer }), tag, ...head }
  }

  function forgetOld(): void {
    for (const [key, { isForgotten }] of known) if (isForgotten) known.delete(key)
    const [oldest] = known.keys()
    if (known.size >= KEPT && oldest !== undefined) known.delete(oldest)
  }

  return {
    look({ key, least = LEAST }, read) {
      const found = known.get(key)
      if (found !== undefined) return found.get()
      forgetOld()
      const shared = createShared({ clock, least, read, finish: seen })
      known.set(key, shared)
      return shared.get()
    },
    expire() {
      for (const shared of known.values()) shared.expire()
    },
  }
}
