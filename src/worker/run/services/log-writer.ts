import { inspect } from 'node:util'
import { runDetached } from '../../../core/async/run-detached.ts'
import { untilAborted } from '../../../core/async/wait.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { isOutage } from '../../../database/connections/with-retries.ts'
import { appendLogs, MAX_LOG_LINES } from '../../../journal/log-statements.ts'
import { waitWithTimeout } from '../../real-time.ts'
import { noteText } from '../handler/public-types.ts'
import type { Shared } from '../../worker-context.ts'

export interface NewLogLine {
  readonly id: string
  readonly run: number
  /** From 1 in each run. */
  readonly line: number
  readonly message: string
}

/**
 * Writes the lines of `run.log`. The first line after a quiet time is sent at once, so that it survives a crash that
 * follows it. Further lines go together, five times a second. During an outage they wait in memory.
 */
export interface LogWriter {
  append(line: NewLogLine): void
  /** Writes the waiting lines now. Never rejects, and resolves within a second even if they are not written. */
  flush(timeoutMs?: number): Promise<void>
  /** The same for a run that has freed its slot. It can wait longer: five seconds, or one after `signal` aborts. */
  flushAfterRun(signal: AbortSignal): Promise<void>
  /** More lines wait than one statement takes. */
  readonly isBehind: boolean
  /** Flushes, and ignores later lines. */
  close(): Promise<void>
}

export interface LogWriterOptions extends Shared<'worker' | 'clock'> {
  readonly runner: Runner
  readonly onFailure: (error: unknown) => void
}

const MAX_LINE_BYTES = 2_048
const WRITE_INTERVAL_MS = 200
const FLUSH_TIMEOUT_MS = 900
const AFTER_RUN_TIMEOUT_MS = 5_000
// In characters, with an allowance for each line.
const MAX_STATEMENT_SIZE = 1_000_000
const MAX_BUFFER_SIZE = 32_000_000
const LINE_OVERHEAD = 100

/** The text to store for a value of any type. */
export function logText(value: unknown): string {
  try {
    return noteText(typeof value === 'string' ? value : inspect(value), MAX_LINE_BYTES)
  } catch {
    return noteText(value, MAX_LINE_BYTES)
  }
}

type WaitingLine = NewLogLine & { readonly at: number }

export function createLogWriter({ worker, clock, runner, onFailure }: LogWriterOptions): LogWriter {
  // The lines of each job, oldest first.
  const waiting = new Map<string, WaitingLine[]>()
  let size = 0
  let lastWrite = Promise.resolve()
  let isQueued = false
  // Shared by all runs that wait for the queued write. So a write that hangs delays outcomes only once.
  let sharedFlush: Promise<void> | undefined
  let cancelTimer: (() => void) | undefined
  let isClosed = false

  /** `older`: lines of a write that has failed. */
  function add(id: string, line: WaitingLine | null, older: readonly WaitingLine[] = []): void {
    const lines = waiting.get(id) ?? []
    waiting.set(id, lines)
    lines.unshift(...older)
    if (line !== null) lines.push(line)
    size += sizeOf(older) + (line === null ? 0 : sizeOf([line]))
    size -= sizeOf(lines.splice(0, lines.length - MAX_LOG_LINES))
    for (const [oldest, dropped] of waiting) {
      if (size <= MAX_BUFFER_SIZE) break
      waiting.delete(oldest)
      size -= sizeOf(dropped)
      onFailure('too many lines are waiting, so the oldest were dropped')
    }
  }

  /** Writes run one after the other, so that a reader that follows a log misses no line. */
  function write(): Promise<void> {
    if (isQueued) return lastWrite
    isQueued = true
    lastWrite = runDetached(async () => {
      await lastWrite
      isQueued = false
      sharedFlush = undefined
      // Only the jobs that wait now: a handler that keeps logging must not prolong a flush.
      const ids = [...waiting.keys()]
      while (ids.length > 0 && (await send(take(ids))));
    })
    return lastWrite
  }

  function take(ids: string[]): ReadonlyMap<string, readonly WaitingLine[]> {
    const taken = new Map<string, readonly WaitingLine[]>()
    const before = size
    while (before - size < MAX_STATEMENT_SIZE) {
      const id = ids.pop()
      if (id === undefined) break
      const lines = waiting.get(id) ?? []
      waiting.delete(id)
      size -= sizeOf(lines)
      taken.set(id, lines)
    }
    return taken
  }

  /** False: the database cannot be reached. */
  async function send(batch: ReadonlyMap<string, readonly WaitingLine[]>): Promise<boolean> {
    try {
      await runner.run(appendLogs, { lines: JSON.stringify([...batch.values()].flat()), worker })
    } catch (error) {
      onFailure(error)
      if (!isOutage(error)) return true
      for (const [id, lines] of batch) add(id, null, lines)
      startTimer()
      return false
    }
    return true
  }

  function startTimer(): void {
    if (isClosed) return
    cancelTimer ??= clock.after(WRITE_INTERVAL_MS, () => {
      cancelTimer = undefined
      writeWaiting()
    })
  }

  function writeWaiting(): void {
    if (waiting.size === 0) return
    startTimer()
    void write()
  }

  function flush(timeoutMs = FLUSH_TIMEOUT_MS): Promise<void> {
    return waitWithTimeout(Math.min(timeoutMs, FLUSH_TIMEOUT_MS), write())
  }

  function flushAfterRun(signal: AbortSignal): Promise<void> {
    if (signal.aborted) return flush()
    sharedFlush ??= waitWithTimeout(
      AFTER_RUN_TIMEOUT_MS,
      untilAborted(signal, write()).catch(() => flush()),
    )
    return sharedFlush
  }

  return {
    append(line) {
      if (isClosed) return
      add(line.id, { ...line, at: Math.floor(clock.now()) })
      if (cancelTimer === undefined) writeWaiting()
    },
    flush,
    flushAfterRun,
    get isBehind() {
      return size > MAX_STATEMENT_SIZE
    },
    async close() {
      isClosed = true
      cancelTimer?.()
      if (cancelTimer !== undefined) await flush()
    },
  }
}

function sizeOf(lines: readonly WaitingLine[]): number {
  return lines.reduce((sum, { message }) => sum + message.length + LINE_OVERHEAD, 0)
}
