import { useLayoutEffect, useReducer } from 'preact/hooks'
import { clock } from '../clock.ts'
import { fetchApi } from './fetch-api.ts'
import { createQueryCache } from './query-cache.ts'
import type { QueryCache, QueryState } from './query-cache.ts'
import { createValue } from './value.ts'
import type { Value } from './value.ts'

export const queryCache: QueryCache = createQueryCache({
  clock,
  fetchApi(key, options) {
    const [path = '', body] = key.split('\n')
    return fetchApi(path, body === undefined ? options : { body: JSON.parse(body) })
  },
})

/** The path for `useQuery` of a query whose parameters must not appear in a URL. They are sent by POST. */
export function withBody(path: string, body: object): string {
  return `${path}\n${JSON.stringify(body)}`
}

/** Whether the viewer stopped the updates. */
export const isPaused: Value<boolean> = createValue(false)

isPaused.listen(() => queryCache.hold('paused', isPaused.get()))
document.addEventListener('visibilitychange', () => queryCache.hold('hidden', document.hidden))
queryCache.hold('hidden', document.hidden)

export type Query<T> = QueryState<T> & { readonly refetch: () => void }

/** Polls a query while the component is mounted, at most once per `minIntervalMs`. */
export function useQuery<T>(path: string, minIntervalMs = 0): Query<T> {
  const [, rerender] = useReducer<number, void>((count) => count + 1, 0)
  useLayoutEffect(
    () => queryCache.watch(path, () => rerender(), minIntervalMs),
    [path, minIntervalMs],
  )
  return { ...queryCache.state<T>(path), refetch: () => queryCache.refetch(path) }
}
