import type { Clock } from '../core/time/clock.ts'
import { Refusal, refusalOf } from './refusal.ts'

/** Something that is read from the database once for all who want it. */
export interface Shared<T> {
  /** The newest answer. Rejects if the last read failed, or if it takes longer than 5 s. */
  get(): Promise<T>
  /** Reads again at the next call, where that is cheap: something was changed by hand. */
  expire(): void
  /** Whether the last answer is so old that it will hardly be wanted again. */
  readonly isForgotten: boolean
}

export interface SharedOptions<Raw, T> {
  readonly clock: Clock
  /** The shortest time between two reads, in milliseconds. */
  readonly least: number
  readonly read: () => Promise<Raw>
  /** Makes the answer, once a read. `refresh`: when the next read may begin, in milliseconds. */
  readonly finish: (raw: Raw, refresh: number) => T
}

/** The shortest time between two reads of most things. */
export const LEAST = 2_000
const MOST = 60_000
const SHARE = 20
const FIRST = 5_000
/** A read that took half a second. */
const CHEAP = 10_000
/** After this time those who wait get an error. The read goes on, and its answer is kept. */
const PATIENCE = 5_000

/**
 * Reads at most once in `refresh` milliseconds: `least`, or 20 times what the last read took, at most
 * 60 s. So it takes at most 5 % of the time of one connection, however many ask. Calls that come while it
 * is being read wait for the same read. After a failure the time doubles, and until then all get the same
 * error.
 */
export function createShared<Raw, T>(options: SharedOptions<Raw, T>): Shared<T> {
  const { clock, least, read, finish } = options
  let refresh = 0
  let readAgainAt = 0
  let isReading = false
  let last: Promise<T> | undefined

  async function readAnew(): Promise<T> {
    const begin = clock.elapsed()
    try {
      const raw = await read()
      // One read may be slow while the next is not: the first one loads the tables, and one during an
      // outage waits for the connection. So the time grows step by step.
      const most = Math.min(Math.max(FIRST, 4 * refresh), MOST)
      refresh = Math.min(Math.max(least, SHARE * (clock.elapsed() - begin)), most)
      return finish(raw, refresh)
    } catch (error) {
      const isOutage = (refusalOf(error)?.status ?? 500) >= 500
      refresh = isOutage ? Math.min(Math.max(LEAST, 2 * refresh), MOST) : least
      throw error
    } finally {
      readAgainAt = clock.elapsed() + refresh
      isReading = false
    }
  }

  return {
    get() {
      if (last === undefined || (!isReading && clock.elapsed() >= readAgainAt)) {
        isReading = true
        last = readAnew()
        // Those who wait get the error. There may be none left.
        last.catch(() => undefined)
      }
      return patiently(last, clock)
    },
    expire() {
      if (refresh <= CHEAP) readAgainAt = 0
    },
    get isForgotten() {
      return !isReading && clock.elapsed() > readAgainAt + MOST
    },
  }
}

function patiently<T>(answer: Promise<T>, clock: Clock): Promise<T> {
  return new Promise((resolve, reject) => {
    const stop = clock.after(PATIENCE, () => reject(new Refusal(503, 'DATABASE', SLOW)))
    answer.then(resolve, reject).finally(stop)
  })
}

const SLOW = `The database has not answered for ${PATIENCE / 1_000} s. It is still being asked; try again later.`
