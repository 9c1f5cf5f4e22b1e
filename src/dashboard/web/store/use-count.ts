import { useEffect, useState } from 'preact/hooks'
import type { ChangeResponse } from '../../api-types/jobs.ts'
import { fetchApi, LONG_TIMEOUT_MS } from './fetch-api.ts'
import { formatError } from './mutate.ts'
import { NO_PROGRESS, runBatches } from './run-batches.ts'
import type { BulkProgress } from './run-batches.ts'

export interface CountState {
  /** The count so far. */
  readonly partial: number
  /** Null until all are counted. */
  readonly count: BulkProgress | null
  readonly error: string | null
}

const COUNTING: CountState = { partial: 0, count: null, error: null }

/** Runs the dry run of a bulk change, and again when the body changes. Null counts nothing. */
export function useCount(path: string, body: object | null): CountState {
  const key = JSON.stringify([path, body])
  const [result, setResult] = useState({ key, state: COUNTING })
  useEffect(() => {
    if (body === null) return undefined
    let isStale = false
    const set = (state: Partial<CountState>): void =>
      isStale ? undefined : setResult({ key, state: { ...COUNTING, ...state } })
    runBatches(
      (cursor, { countedAt }) => sendBatch(path, { ...body, dryRun: true, cursor, countedAt }),
      NO_PROGRESS,
      {
        onBatch: (sum) => set({ partial: sum.matched, count: sum.next === null ? sum : null }),
        isStopped: () => isStale,
      },
    ).catch((error: unknown) => set({ error: formatError(error) }))
    return () => {
      isStale = true
      setResult({ key, state: COUNTING })
    }
  }, [key])
  return result.key === key ? result.state : COUNTING
}

export async function sendBatch(path: string, body: object): Promise<ChangeResponse> {
  const { data } = await fetchApi<ChangeResponse>(path, { body, timeoutMs: LONG_TIMEOUT_MS })
  return data ?? { matched: 0, applied: 0, next: null }
}

/** Sends all batches of a change that is too short to need a progress bar. */
export function sendAllBatches(path: string, body: object): Promise<BulkProgress> {
  return runBatches((cursor) => sendBatch(path, { ...body, cursor }), NO_PROGRESS, {
    onBatch: () => undefined,
    isStopped: () => false,
  })
}
