import { useRef } from 'preact/hooks'
import { fetchApi, LONG_TIMEOUT_MS } from '../../store/fetch-api.ts'
import { formatError } from '../../store/mutate.ts'
import { usePolling } from '../../store/use-query.ts'

export interface Part<T> {
  /** While it is loaded again, the previous data. Null after an error, because that data may be outdated. */
  readonly data: T | null
  readonly error: string | null
  readonly refetch: () => void
}

interface PartOptions<T> {
  /** It must contain all that changes when the part does. */
  readonly key: string
  readonly isEnabled: boolean
  readonly read: (get: <R>(path: string) => Promise<R | null>) => Promise<T | null>
}

/** A part of a job's page that is loaded on demand. It is not polled, but loaded again when its key changes. */
export function usePart<T>({ key, isEnabled, read }: PartOptions<T>): Part<T> {
  const { data, error, refetch } = usePolling<T | null>({
    key,
    isEnabled,
    async load(_previous, signal) {
      const get = async <R>(path: string): Promise<R | null> =>
        (await fetchApi<R>(path, { signal, timeoutMs: LONG_TIMEOUT_MS })).data
      return { data: await read(get), at: 0, refreshMs: Infinity }
    },
  })
  const shown = useRef<T | null>(null)
  shown.current = error === null && isEnabled ? (data ?? shown.current) : null
  return { data: shown.current, error: error && formatError(error), refetch }
}
