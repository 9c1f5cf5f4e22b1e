import { anySignal } from '../../core/async/signals.ts'
import { noticeErrorAfterCommit } from '../../core/failure-notices.ts'
import { inTransaction } from '../../core/run-scope.ts'
import type { Warn } from '../../core/warn.ts'
import type { Runner } from '../../database/connections/executor.ts'
import {
  forever,
  isOutage,
  isWriteRejected,
  withRetries,
} from '../../database/connections/with-retries.ts'
import { DatabaseError, InvalidOptionError, LeaseLostError } from '../../errors.ts'
import type { ReaderSetup } from '../options.ts'
import { createBatchCall } from './batch-call.ts'
import type { Consume } from './batch-call.ts'
import { moveConsumer } from './consumer-statements.ts'
import type { ConsumerKey, MoveParams } from './consumer-statements.ts'
import type { StreamEvent } from '../event.ts'
import { openConsumerReader, readOrSkip } from './consumer-reader.ts'
import type { ConsumerReader, ConsumerReaderParts } from './consumer-reader.ts'
import { InvalidEventError } from '../stream-errors.ts'
import { disconnectedError, translateError } from '../../database/drivers/errors/translate-error.ts'
import { isPrismaUnavailable } from '../../database/drivers/libraries/prisma.ts'
import { property } from '../../database/drivers/property.ts'

/**
 * Consumes events in batches, each in a transaction, so that their effects are applied exactly
 * once.
 *
 * `fn` writes in the transaction. Its last statement then moves the consumer's offset. That
 * statement checks the lease's token and the offset at which the batch began. If it does not match,
 * another process has taken over, and everything is rolled back. If the response to the commit is
 * lost, the saved offset tells whether it took effect.
 */
export interface ConsumeSetup extends ReaderSetup {
  readonly limit: number
  readonly signal: AbortSignal
  /**
   * Aborts when a closing client has waited long enough. A batch that is still running is then
   * rolled back.
   */
  readonly cutOff: AbortSignal
  readonly transactions: ConsumeTransactions
  readonly warn: Warn
}

/** Opens the transaction of a batch. `work` gets the transaction for `fn`, and a runner on it. */
export interface ConsumeTransactions {
  run(
    bounds: {
      readonly leaseMs: number
      readonly rollbackSignal: AbortSignal
      /** Aborts when it must stop waiting for a connection. */
      readonly stop: AbortSignal
    },
    work: (tx: unknown, runner: Runner) => Promise<void>,
  ): Promise<void>
  /** The transaction is opened by the caller's library, so errors come in that library's form. */
  readonly isForeign: boolean
}

/** Runs until the signal aborts, and resolves when the current batch has ended. */
export async function consumeEvents(
  setup: ConsumeSetup,
  fn: Consume,
  parts: ConsumerReaderParts,
): Promise<void> {
  try {
    while (!setup.signal.aborted) await consumeWhileHeld({ setup, fn, parts })
  } catch (error) {
    if (!setup.cutOff.aborted && !(setup.signal.aborted && isOutage(error))) throw error
    parts.onFailure(setup.stream.name, error)
  }
}

async function consumeWhileHeld(work: Work): Promise<void> {
  const { setup, parts } = work
  const reader = await openConsumerReader(setup, parts, setup.signal)
  if (reader === null) return
  using rollbackSignal = anySignal([reader.lease.lost, setup.cutOff])
  try {
    await consumeBatches(reader, { ...work, rollbackSignal })
  } catch (error) {
    if (!reader.lease.lost.aborted) throw error
    parts.onFailure(setup.stream.name, error)
  } finally {
    await reader.close()
  }
}

interface Work {
  readonly setup: ConsumeSetup
  readonly fn: Consume
  readonly parts: ConsumerReaderParts
}

interface HeldWork extends Work {
  /** Aborts when the transaction of a batch must be rolled back. */
  readonly rollbackSignal: AbortSignal
}

interface Batch {
  readonly events: readonly StreamEvent[]
  readonly startOffset: number
  /** The offset after the batch. */
  readonly offset: number
}

async function consumeBatches(reader: ConsumerReader, work: HeldWork): Promise<void> {
  let startOffset = reader.lease.savedOffset ?? reader.position
  for (;;) {
    reader.lease.lost.throwIfAborted()
    if (work.setup.signal.aborted) return
    const batch = await nextBatch(reader, startOffset, work.setup)
    if (batch === null) continue
    startOffset = await processBatch(batch, { reader, ...work })
    if (startOffset !== batch.offset) reader.rewind(startOffset)
  }
}

/**
 * Reads the next batch. It ends before an event that does not match the schema, so that those
 * before it are still consumed. Null if there are no events.
 */
async function nextBatch(
  reader: ConsumerReader,
  startOffset: number,
  setup: ConsumeSetup,
): Promise<Batch | null> {
  const stored = await reader.next(setup.limit)
  const events: StreamEvent[] = []
  let offset = startOffset
  for (const each of stored) {
    try {
      const event = await readOrSkip(setup, each)
      if (event !== null) events.push(event)
    } catch (error) {
      if (!(error instanceof InvalidEventError) || events.length === 0) throw error
      reader.rewind(offset)
      break
    }
    offset = each.event_offset
  }
  return stored.length === 0 ? null : { events, startOffset, offset }
}

interface BatchWork extends HeldWork {
  readonly reader: ConsumerReader
}

/** Tries the batch until it is done, here or in another process. Returns the consumer's offset. */
async function processBatch(batch: Batch, work: BatchWork): Promise<number> {
  const { reader, setup, parts } = work
  const { clock } = parts.executor
  const onFailure = (error: unknown): void => parts.onFailure(setup.stream.name, error)
  let overruns = 0
  return withRetries(
    { clock, until: forever, isTransient: isOutage, signal: setup.signal, onFailure },
    async (isUncertain) => {
      if (reader.lease.isExpired) await reader.lease.confirm()
      const savedOffset = isUncertain ? await reader.lease.readSavedOffset() : batch.startOffset
      if (savedOffset !== batch.startOffset) return savedOffset
      const startedAt = clock.now()
      return tryBatch(batch, work).catch((error: unknown) => {
        const wasIdle = property(error, 'sqlstate') === IDLE_TIMEOUT_CODE
        const isLong =
          isConnectionLost(error) && (wasIdle || clock.now() - startedAt >= setup.leaseMs)
        // The first time, the server may have restarted, or this process was suspended. The second
        // time, `fn` takes too long.
        if (isLong && (overruns += 1) > 1) throw batchTooLongError(setup, error)
        throw error
      })
    },
  )
}

async function tryBatch(batch: Batch, work: BatchWork): Promise<number> {
  const { reader, setup, fn, rollbackSignal } = work
  const { lease } = reader
  const consumerKey = { stream: setup.stream.name, consumer: setup.as }
  const call = createBatchCall(fn, lease.lost, () =>
    setup.warn(continuedMessage(consumerKey), {
      code: 'abandoned-batch-continued',
      ...consumerKey,
    }),
  )
  let hasStarted = false
  let isMoved = false
  let isMissed = false
  try {
    const bounds = { leaseMs: setup.leaseMs, rollbackSignal, stop: setup.signal }
    await setup.transactions.run(bounds, async (tx, runner) => {
      hasStarted = true
      if (batch.events.length > 0) await inTransaction(runner, () => call.run(batch.events, tx))
      lease.lost.throwIfAborted()
      const move = {
        ...consumerKey,
        token: lease.token,
        began_at: batch.startOffset,
        offset: batch.offset,
      }
      isMoved = await moveOffset(runner, move, setup.transactions)
      isMissed = !isMoved
      if (isMissed)
        throw new LeaseLostError(setup.as, lease.token, { text: offsetMovedMessage(consumerKey) })
    })
  } catch (error) {
    call.abandon(error)
    // The consumer was stopped while it waited for a connection.
    if (!hasStarted && setup.signal.aborted && error === setup.signal.reason)
      return batch.startOffset
    if (!hasStarted) throw beginError(error)
    if (isMissed) return offsetAfterMiss(batch, work, error)
    if (!isMoved) throw setup.transactions.isForeign ? batchError(error) : error
    if (!mayHaveCommitted(error, setup.transactions)) throw error
    const savedOffset = await lease.readSavedOffset()
    if (savedOffset === batch.startOffset) throw error
    // At any other offset, the commit may have failed while someone else moved the consumer.
    if (savedOffset === batch.offset)
      noticeErrorAfterCommit(work.parts.executor.origin, consumerKey, error)
    return savedOffset
  }
  // The caller's library has resolved although its function rejected.
  if (!isMoved) throw swallowedRejectionError()
  return batch.offset
}

/** The caller's library reports a failed connection in its own form, which would not be retried. */
function beginError(error: unknown): unknown {
  const circumstances = { statement: 'begin', mayHaveApplied: false, isUnsent: true } as const
  if (isPrismaUnavailable(error) || POOL_TIMEOUTS.has(String(property(error, 'name'))))
    return disconnectedError(error, circumstances)
  const translated = translateError(error, circumstances)
  return isOutage(translated) ? translated : error
}

/** A database that cannot write lets the transaction begin, so the outage shows as an error of the caller's library. */
function batchError(error: unknown): unknown {
  const translated = translateError(error, { statement: 'consume', mayHaveApplied: false })
  return isWriteRejected(translated) ? translated : error
}

const POOL_TIMEOUTS = new Set(['KnexTimeoutError', 'SequelizeConnectionAcquireTimeoutError'])

/** Moves the offset. Returns false if the row does not match, or does not exist. */
async function moveOffset(
  runner: Runner,
  move: MoveParams,
  { isForeign }: ConsumeTransactions,
): Promise<boolean> {
  try {
    return (await runner.run(moveConsumer, move)).length > 0
  } catch (error) {
    if (isForeign && error instanceof DatabaseError && MISSING_TABLE_CODES.has(error.sqlstate))
      return false
    throw error
  }
}

// The table or its schema does not exist: Millrace is not installed in this database.
const MISSING_TABLE_CODES: ReadonlySet<string | null> = new Set(['42P01', '3F000'])

function mayHaveCommitted(error: unknown, { isForeign }: ConsumeTransactions): boolean {
  return isForeign || (error instanceof DatabaseError && error.outcomeUnknown)
}

function isConnectionLost(error: unknown): boolean {
  if (!(error instanceof DatabaseError) || !error.retryable) return false
  // If connecting or `begin` has failed, there was no transaction yet.
  return (
    error.statement !== null &&
    error.statement !== 'begin' &&
    (error.sqlstate ?? IDLE_TIMEOUT_CODE) === IDLE_TIMEOUT_CODE
  )
}

// The server ends a transaction that is idle for as long as the lease. Usually the client sees only
// a closed connection.
const IDLE_TIMEOUT_CODE = '25P03'

function batchTooLongError({ as, leaseMs }: ConsumeSetup, cause: unknown): InvalidOptionError {
  return new InvalidOptionError('lease', leaseMs, {
    text:
      `a batch of consumer ${JSON.stringify(as)} took longer, twice, and its transaction was lost: the server ends ` +
      'a transaction that is idle for as long as the lease. Pass a longer lease, or a smaller limit. If a request hangs, give it a timeout.',
    cause,
  })
}

/**
 * Finds out why the offset was not moved: another process took over, a user has changed the offset,
 * or the transaction is on another database.
 */
async function offsetAfterMiss(batch: Batch, work: BatchWork, cause: unknown): Promise<number> {
  const savedOffset = await work.reader.lease.readSavedOffset()
  if (savedOffset !== batch.startOffset) return savedOffset
  if (!work.setup.transactions.isForeign) throw cause
  throw new InvalidOptionError('transaction', 'another database', {
    text:
      `consumer ${JSON.stringify(work.setup.as)} has a different offset in this transaction than in the database that it reads from. Pass ` +
      'a function that opens transactions on the database of this client.',
    cause,
  })
}

function continuedMessage({ stream, consumer }: ConsumerKey): string {
  return (
    `the function of consumer ${JSON.stringify(consumer)} of stream ${JSON.stringify(stream)} continued after its batch was abandoned. ` +
    'Its effects outside the database may have overwritten those of newer events.'
  )
}

function offsetMovedMessage({ stream, consumer }: ConsumerKey): string {
  return (
    `consumer ${JSON.stringify(consumer)} of stream ${JSON.stringify(stream)} was moved by another process while this batch was ` +
    'running. The batch is rolled back: let this error reach consume().'
  )
}

function swallowedRejectionError(): InvalidOptionError {
  return new InvalidOptionError(
    'transaction',
    'a transaction that ended without its work',
    'it must call the function that it receives, and reject if that rejects. Nothing was saved.',
  )
}
