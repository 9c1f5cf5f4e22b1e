import { runDetached } from '../../core/async/run-detached.ts'
import { afterRealTime } from '../../core/time/clock.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { isOutageOrClientError, withRetries } from '../../database/connections/with-retries.ts'
import { waitRealTime, waitWithTimeout } from '../real-time.ts'
import type { StepOwner, StepStoreOptions } from '../steps/step-store.ts'
import { createWarnings } from '../warnings.ts'
import type { BatchParams, OutputBuffer } from './output-buffer.ts'
import { appendOutputs, readOutputHistory } from './output-statements.ts'
import type { AppendedRow, OutputHistory } from './output-statements.ts'

/**
 * Writes the output of all runs of a worker, with one statement at a time. The first chunk after a quiet time is sent at
 * once. Its timers use real time, so that chunks also flow while the testing kit holds the clock still.
 */
export interface OutputStore {
  /** Undefined: it cannot be read, so the job is put back. */
  load(run: StepOwner, toParent: boolean): Promise<OutputHistory | undefined>
  /** The buffer has something to write. */
  schedule(buffer: OutputBuffer): void
  /** Writes the buffer now. Never rejects. False: the run cannot store its output, and must record nothing more. */
  flush(buffer: OutputBuffer): Promise<boolean>
  /** The same from an open transaction, which may have the connection that the write needs. */
  flushIn(transaction: Runner, buffer: OutputBuffer): Promise<boolean>
}

export const WRITE_INTERVAL_MS = 25
const BUSY_DELAY_MS = 5
const RETRY_DELAY_MS = 250
const MAX_REJECTIONS = 40
const LOAD_TIMEOUT_MS = 10_000
const TRANSACTION_WAIT_MS = 500
const MAX_STATEMENT_BYTES = 1_000_000

export function createOutputStore({
  worker,
  executor,
  hintUntil,
  signal,
}: StepStoreOptions): OutputStore {
  const { clock, origin } = executor
  const warn = createWarnings({ worker, origin, clock })
  const warnNotWritten = warn('chunks of run.emit() could not be written; their runs wait for that')
  const warnNotRead = warn(
    'the earlier output of a job could not be read; it goes back to the queue',
    { isFinal: true },
  )
  const waiting = new Set<OutputBuffer>()
  // How often in a row the database has rejected a statement with this buffer.
  const rejections = new WeakMap<OutputBuffer, number>()
  let isWriting = false
  let endInterval: (() => void) | undefined

  function send(runner: Runner, items: readonly BatchParams[]): Promise<readonly AppendedRow[]> {
    const batches = JSON.stringify(items.map((item, index) => ({ index, ...item })))
    return runner.run(appendOutputs, { batches, worker, hint_until: hintUntil() })
  }

  async function writeWhileWaiting(): Promise<void> {
    await Promise.resolve()
    while (waiting.size > 0) {
      const interval = startInterval()
      let delayMs = 0
      for (const buffers of groupWaiting()) delayMs = Math.max(delayMs, await write(buffers))
      if (delayMs > 0 && waiting.size > 0) await waitRealTime(delayMs)
      if (delayMs > 0 || signal.aborted || [...waiting].some(({ isUrgent }) => isUrgent))
        endInterval?.()
      await interval
    }
    isWriting = false
  }

  function startInterval(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = afterRealTime(WRITE_INTERVAL_MS, resolve)
      endInterval = () => {
        cancel()
        resolve()
      }
    })
  }

  /** The buffers of each statement. After a rejection each goes alone, so that one cannot block the others. */
  function* groupWaiting(): Generator<readonly OutputBuffer[], void> {
    let group: OutputBuffer[] = []
    let bytes = 0
    for (const buffer of Array.from(waiting)) {
      const [batch] = buffer.peek(1)
      if (batch === undefined) waiting.delete(buffer)
      else if (rejections.has(buffer)) yield [buffer]
      else group.push(buffer)
      bytes += batch?.bytes ?? 0
      if (bytes < MAX_STATEMENT_BYTES || group.length === 0) continue
      yield group
      group = []
      bytes = 0
    }
    if (group.length > 0) yield group
  }

  /** Returns how long to wait before a retry. */
  async function write(group: readonly OutputBuffer[]): Promise<number> {
    const buffers = group.filter(({ isEmpty }) => !isEmpty)
    try {
      const rows = await send(
        executor.lane('output'),
        buffers.flatMap((buffer) => buffer.peek(1)),
      )
      for (const buffer of buffers) rejections.delete(buffer)
      for (const row of rows) {
        const buffer = buffers[row.index]
        if (row.status === 'stored' || row.status === 'orphaned') buffer?.confirm(row)
        else if (row.status === 'lost' || clock.now() > (buffer?.owner.leaseEndsAt ?? 0))
          buffer?.abandon()
      }
      return rows.some(({ status }) => status === 'busy') ? BUSY_DELAY_MS : 0
    } catch (error) {
      warnNotWritten(error)
      for (const buffer of buffers) if (!mayRetry(buffer, error)) buffer.abandon()
      return RETRY_DELAY_MS
    } finally {
      for (const buffer of group) if (buffer.isEmpty) waiting.delete(buffer)
    }
  }

  function mayRetry(buffer: OutputBuffer, error: unknown): boolean {
    if (signal.aborted) return false
    // A transaction that holds the only connection also blocks the renewal, but keeps its lease.
    if (isOutageOrClientError(error))
      return executor.engine.isSingleConnection || clock.now() < buffer.owner.leaseEndsAt
    const count = (rejections.get(buffer) ?? 0) + 1
    rejections.set(buffer, count)
    return count < MAX_REJECTIONS
  }

  function flush(buffer: OutputBuffer): Promise<boolean> {
    if (!buffer.isEmpty) endInterval?.()
    return buffer.whenStored()
  }

  /** Undefined: it takes too long. Behind a pooler, transactions that wait like this may have all connections. */
  function flushBriefly(buffer: OutputBuffer): Promise<boolean | undefined> {
    return waitWithTimeout(TRANSACTION_WAIT_MS, flush(buffer))
  }

  return {
    async load({ id, run }, toParent) {
      try {
        const [row] = await withRetries(
          { clock, timeoutMs: LOAD_TIMEOUT_MS, isTransient: () => true, signal },
          () => executor.lane('read').run(readOutputHistory, { id, run, to_parent: toParent }),
        )
        return row
      } catch (error) {
        warnNotRead(error)
        return undefined
      }
    },
    schedule(buffer) {
      waiting.add(buffer)
      if (isWriting) return
      isWriting = true
      void runDetached(writeWhileWaiting)
    },
    flush,
    async flushIn(transaction, buffer) {
      const isStored = executor.engine.isSingleConnection ? undefined : await flushBriefly(buffer)
      if (isStored !== undefined) return isStored
      if (buffer.isEmpty) return buffer.whenStored()
      // The batches stay in the buffer in case of a rollback. After a commit, their next write finds them stored.
      for (const batch of buffer.peek(Infinity)) {
        let [row] = await send(transaction, [batch])
        while (row?.status === 'busy') [row] = await send(transaction, [batch])
        if (row?.status === 'lost') return false
      }
      return true
    },
  }
}
