import { useLayoutEffect, useReducer } from 'preact/hooks'

/** A value that components share. */
export interface Value<T> {
  get(): T
  set(value: T): void
  listen(listener: () => void): () => void
}

export function createValue<T>(initial: T): Value<T> {
  const listeners = new Set<() => void>()
  let current = initial
  return {
    get: () => current,
    set(value) {
      if (Object.is(value, current)) return
      current = value
      for (const listener of listeners) listener()
    },
    listen(listener) {
      listeners.add(listener)
      return () => listeners.delete(listener)
    },
  }
}

/** Returns the value, and re-renders the component when it changes. */
export function useValue<T>(value: Value<T>): T {
  const [, rerender] = useReducer<number, void>((count) => count + 1, 0)
  const rendered = value.get()
  useLayoutEffect(() => {
    // It may have changed since the render.
    if (!Object.is(value.get(), rendered)) rerender()
    return value.listen(() => rerender())
  }, [value])
  return rendered
}
