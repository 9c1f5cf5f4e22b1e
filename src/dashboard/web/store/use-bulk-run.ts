import { useEffect, useRef, useState } from 'preact/hooks'
import type { ChangeResponse } from '../../api-types/jobs.ts'
import { formatError } from './mutate.ts'
import { NO_PROGRESS, runBatches } from './run-batches.ts'
import type { BulkProgress } from './run-batches.ts'
import { sendBatch } from './use-count.ts'
import { refetchAll } from './use-query.ts'

export interface BulkRun {
  readonly phase: 'confirming' | 'running' | 'stopped' | 'finished'
  readonly done: BulkProgress
  readonly error: string | null
  /** Starts or continues the change, and resolves when it has finished or stopped. */
  start(body: object, confirmed: BulkProgress): Promise<BulkEnd | null>
  stop(): void
}

export interface BulkEnd {
  readonly done: BulkProgress
  readonly isFinished: boolean
  readonly error: string | null
  /** The dialog was closed meanwhile, which has stopped the change. */
  readonly isClosed: boolean
}

/** A bulk change that affects no more jobs than its dry run has counted. */
export function useBulkRun(path: string): BulkRun {
  const [state, setState] = useState<Pick<BulkRun, 'phase' | 'done' | 'error'>>({
    phase: 'confirming',
    done: NO_PROGRESS,
    error: null,
  })
  const { current: flags } = useRef({ isRunning: false, isStopped: false, isClosed: false })
  useEffect(() => () => void (flags.isClosed = true), [])

  const start: BulkRun['start'] = async (body, { matched: total, countedAt }) => {
    // A double click is faster than the next render.
    if (flags.isRunning) return null
    flags.isRunning = true
    flags.isStopped = false
    let { done } = state
    let error: string | null = null
    const onBatch = (progress: BulkProgress): void => {
      done = progress
      setState({ phase: 'running', done, error })
    }
    const send = async (cursor: string | null, sum: BulkProgress): Promise<ChangeResponse> => {
      const limit = total - sum.matched
      const batch = await sendBatch(path, { ...body, cursor, countedAt, limit })
      return batch.matched < limit ? batch : { ...batch, next: null }
    }
    onBatch(done)
    try {
      await runBatches(send, done, { onBatch, isStopped: () => flags.isStopped || flags.isClosed })
    } catch (cause) {
      error = formatError(cause)
    }
    flags.isRunning = false
    const isFinished = error === null && done.next === null
    // If no batch has succeeded, the viewer can correct the fields.
    const phase = isFinished ? 'finished' : done === NO_PROGRESS ? 'confirming' : 'stopped'
    setState({ phase, done, error })
    void refetchAll()
    return { done, isFinished, error, isClosed: flags.isClosed }
  }
  return { ...state, start, stop: () => void (flags.isStopped = true) }
}
