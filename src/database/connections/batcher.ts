import { setImmediate as nextTurn } from 'node:timers/promises'
import { runDetached } from '../../core/async/run-detached.ts'
import { bisectBatch } from './bisect-batch.ts'

/**
 * Combines calls into one statement without delaying any. Calls that arrive while a statement is
 * running go together into the next one. If none is running, the calls of the current turn of the
 * event loop are sent at once. If a batch fails because of one item, it is halved until that item
 * is alone, so the others succeed.
 */
export interface Batcher<Item, Result> {
  add(item: Item): Promise<Result>
  /** Like `add`, but without a promise for each item, which matters for thousands of them. */
  put(item: BatchEntry<Item, Result>): void
  /** The number of items without a result yet. */
  readonly size: number
  /** Resolves when all items added so far have a result. */
  idle(): Promise<void>
}

export interface BatcherOptions<Item, Result> {
  /** Runs one statement for all items. The results have the order of the items. */
  readonly flush: (items: readonly Item[]) => Promise<readonly (Result | typeof SKIPPED)[]>
  /** Takes over an entry for which `flush` returned `SKIPPED`. */
  readonly onSkipped?: (entry: BatchEntry<Item, Result>) => void
  /** About how many bytes an item adds to the statement. */
  readonly bytes: (item: Item) => number
}

export const SKIPPED: unique symbol = Symbol('skipped')

export const MAX_BATCH_ROWS = 5_000
export const MAX_BATCH_BYTES = 8_000_000

/** An item, and the callbacks that receive its result. */
export interface BatchEntry<Item, Result> {
  readonly item: Item
  resolve(result: Result): void
  reject(error: unknown): void
}

export function createBatcher<Item, Result>(
  options: BatcherOptions<Item, Result>,
): Batcher<Item, Result> {
  let waiting: BatchEntry<Item, Result>[] = []
  let inFlight = 0
  let running: Promise<void> | undefined
  let added = 0
  let written = 0
  let idleWaiters: (() => void)[] = []

  async function run(): Promise<void> {
    // Waits for one turn of the event loop, so that calls made in the same turn, and in callbacks
    // of the same turn, go into one batch.
    await nextTurn()
    await writeNext()
    // Further batches may follow indefinitely. They must not run in the async context of the call
    // that started the first one.
    if (waiting.length > 0) await runDetached(writeAll)
    else running = undefined
  }

  async function writeAll(): Promise<void> {
    while (waiting.length > 0) await writeNext()
    // In the same step as the check above, so that an item added later starts a new run.
    running = undefined
  }

  async function writeNext(): Promise<void> {
    const count = countFitting(waiting.map((each) => options.bytes(each.item)))
    const batch = waiting.slice(0, count)
    waiting = waiting.slice(count)
    inFlight = batch.length
    await settle(batch)
    written += batch.length
    const waitingForIdle = idleWaiters
    idleWaiters = []
    for (const resolve of waitingForIdle) resolve()
  }

  /**
   * `bisectBatch` goes through a batch from the front, so a count says which items have their
   * result. If something else fails afterwards, its error goes to the remaining items only.
   */
  async function settle(batch: readonly BatchEntry<Item, Result>[]): Promise<void> {
    let settledCount = 0
    // The counts change before the result is delivered, so that the receiver reads a correct
    // `size`.
    function next(): BatchEntry<Item, Result> | undefined {
      inFlight -= 1
      settledCount += 1
      return batch[settledCount - 1]
    }
    async function flush(entries: readonly BatchEntry<Item, Result>[]): Promise<void> {
      for (const result of await options.flush(entries.map((each) => each.item))) {
        const entry = next()
        if (result !== SKIPPED) entry?.resolve(result)
        else if (entry !== undefined) options.onSkipped?.(entry)
      }
    }
    try {
      await bisectBatch(batch, flush, (_, error) => next()?.reject(error))
    } catch (error) {
      while (settledCount < batch.length) next()?.reject(error)
    }
  }

  function put(item: BatchEntry<Item, Result>): void {
    added += 1
    waiting.push(item)
    running ??= run()
  }

  return {
    put,
    add(item) {
      return new Promise((resolve, reject) => {
        put({ item, resolve, reject })
      })
    },
    get size() {
      return waiting.length + inFlight
    },
    async idle() {
      // Items that are added later are not waited for. Otherwise a loop that keeps adding would
      // keep a client from closing.
      const target = added
      while (written < target) await new Promise<void>((resolve) => void idleWaiters.push(resolve))
    },
  }
}

/** How many items from the front fit one statement; always at least one. */
export function countFitting(sizes: readonly number[]): number {
  let bytes = 0
  let count = 0
  for (const size of sizes) {
    bytes += size
    if (count > 0 && (bytes > MAX_BATCH_BYTES || count >= MAX_BATCH_ROWS)) break
    count += 1
  }
  return count
}
