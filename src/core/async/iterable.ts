import { untilAborted } from './wait.ts'

/**
 * Whether `for await` can iterate over the value. JavaScript callers may pass a single value where
 * an iterable is expected.
 */
export function isIterable(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  return Symbol.iterator in value || Symbol.asyncIterator in value
}

/**
 * Iterates over `source` until the signal aborts. Then it throws the signal's reason, even if the
 * source is still waiting.
 */
export async function* iterateUntilAborted<T>(
  source: AsyncGenerator<T, void>,
  signal: AbortSignal,
): AsyncGenerator<T, void> {
  try {
    for (;;) {
      signal.throwIfAborted()
      const step = await untilAborted(signal, source.next())
      if (step.done === true) return
      yield step.value
    }
  } finally {
    // Not awaited, because the source may hang.
    source.return().catch(() => undefined)
  }
}

export async function collect<T>(items: AsyncIterable<T>): Promise<readonly T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}

/** Reads all items now, and returns them as an iterable again. */
export async function buffered<T>(items: AsyncIterable<T>): Promise<AsyncGenerator<T, void>> {
  return replay(await collect(items))
}

async function* replay<T>(items: readonly T[]): AsyncGenerator<T, void> {
  yield* items
}
