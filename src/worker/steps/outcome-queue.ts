import { setImmediate } from 'node:timers'
import { afterRealTime } from '../../core/time/clock.ts'

/** The position of an outcome in the queue. Until it is filled, later outcomes wait. */
export type Slot = (deliver: () => void) => void

interface Entry {
  readonly order: number
  deliver: (() => void) | undefined
}

/** How long code outside of steps may take before the steps after it count as skipped. */
export const SKIP_DELAY_MS = 250

/**
 * Delivers outcomes to the handler one at a time, in the order of the log, with a turn of the event loop
 * between them. Every run gets them in this way, so a `Promise.race` has the same winner each time.
 *
 * Outcomes that the handler does not request are skipped, since their steps may have been removed. But the
 * handler may also be on its way to one. So before the first is skipped, it gets a moment to request it.
 */
export class OutcomeQueue {
  /** How many outcomes the handler has received. */
  delivered = 0
  readonly #entries: Entry[] = []
  readonly #onCaughtUp: () => void
  // Recorded outcomes that the handler has not requested, the earliest last.
  #unrequested: number[] = []
  readonly #requested = new Set<number>()
  #cancelHold: (() => void) | undefined
  #hasTurn = false
  #isClosed = false

  /** `onCaughtUp`: the handler has had a turn since its last outcome, and the next one is not there yet. */
  constructor(onCaughtUp: () => void) {
    this.#onCaughtUp = onCaughtUp
  }

  get isIdle(): boolean {
    return this.#entries.length === 0 && !this.#hasTurn
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Takes the positions of the outcomes that earlier runs have recorded. */
  expect(orders: readonly number[]): void {
    this.#unrequested = orders.toSorted((a, b) => b - a)
  }

  reserve(order: number): Slot {
    this.#requested.add(order)
    const entry: Entry = { order, deliver: undefined }
    this.#entries.splice(this.#indexFor(order), 0, entry)
    return (deliver) => {
      entry.deliver = deliver
      this.nextTurn()
    }
  }

  nextTurn(): void {
    if (this.#hasTurn || this.#isClosed) return
    this.#hasTurn = true
    setImmediate(() => this.#turn())
  }

  /** The handler gets nothing more. */
  close(): void {
    this.#isClosed = true
    this.#cancelHold?.()
  }

  #turn(): void {
    this.#hasTurn = false
    if (this.#isClosed) return
    const [next] = this.#entries
    if (next?.deliver === undefined) {
      this.#onCaughtUp()
      return
    }
    if (this.#earliestUnrequested() < next.order) {
      this.#cancelHold ??= afterRealTime(SKIP_DELAY_MS, () => {
        this.#unrequested = []
        this.nextTurn()
      })
      return
    }
    this.#cancelHold?.()
    this.#cancelHold = undefined
    this.#entries.shift()
    this.delivered += 1
    next.deliver()
    this.nextTurn()
  }

  #earliestUnrequested(): number {
    while (this.#requested.has(this.#unrequested.at(-1) ?? -1)) this.#unrequested.pop()
    return this.#unrequested.at(-1) ?? Number.POSITIVE_INFINITY
  }

  #indexFor(order: number): number {
    let [low, high] = [0, this.#entries.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.#entries[middle]?.order ?? 0) < order) low = middle + 1
      else high = middle
    }
    return low
  }
}
