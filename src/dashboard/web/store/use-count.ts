import { useEffect, useState } from 'preact/hooks'
import type { ChangeResponse } from '../../api-types/jobs.ts'
import type { JobsFilter } from '../../api-types/requests.ts'
import { formatError, sendAction } from './mutate.ts'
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
export function useCount(path: string, body: object | null): CountState & { recount: () => void } {
  const [attempt, setAttempt] = useState(0)
  const key = JSON.stringify([path, body, attempt])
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
  const state = result.key === key ? result.state : COUNTING
  return { ...state, recount: () => setAttempt(attempt + 1) }
}

interface Batch {
  readonly [field: string]: unknown
  readonly cursor: string | null
  /** Filters that are sent one after the other, in place of `filter`. */
  readonly parts?: readonly JobsFilter[] | undefined
}

/** With `parts`, a cursor consists of the index of the part and the server's cursor within it. */
export async function sendBatch(path: string, { parts, ...body }: Batch): Promise<ChangeResponse> {
  if (parts === undefined) return sendAction(path, body)
  const [index, cursor]: [number, string | null] = JSON.parse(body.cursor ?? '[0, null]')
  const batch = await sendAction<ChangeResponse>(path, { ...body, filter: parts[index], cursor })
  const nextIndex = batch.next === null ? index + 1 : index
  const next = nextIndex < parts.length ? JSON.stringify([nextIndex, batch.next]) : null
  return { ...batch, next }
}

/** Sends all batches of a change that is too short to need a progress bar. */
export function sendAllBatches(path: string, body: object): Promise<BulkProgress> {
  return runBatches((cursor) => sendBatch(path, { ...body, cursor }), NO_PROGRESS, {
    onBatch: () => undefined,
    isStopped: () => false,
  })
}
