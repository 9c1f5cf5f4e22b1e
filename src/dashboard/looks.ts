import { createHash } from 'node:crypto'
import type { Clock } from '../core/time/clock.ts'
import type { Look, Time } from './api-types/values.ts'
import { createShared, LEAST } from './shared.ts'
import type { Shared } from './shared.ts'

/** A serialized response, shared by all viewers. */
export interface Seen {
  readonly text: string
  /** A hash of the content, without the timestamp. */
  readonly tag: string
  readonly at: Time
  readonly refresh: number | null
}

/** Loads the fields of a response, except `refresh`. */
export type Read = () => Promise<{
  readonly [name: string]: unknown
  /** When the data was read. Defaults to now. */
  readonly at?: Date
  /** Whether only a manual action can change it. If so, `refresh` is null. */
  readonly isFinal?: boolean
}>

export interface LookOptions {
  /** Requests with the same key share a response. */
  readonly key: string
  /** The minimum time between two reads. Default 2 s. */
  readonly least?: number
}

/** Caches the responses of the routes that viewers poll. */
export interface Looks {
  look(options: LookOptions, read: Read): Promise<Seen>
  /** Marks the entries as stale after a manual change. */
  expire(): void
}

/** Each entry has at most a few hundred kilobytes. */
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
