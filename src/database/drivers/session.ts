import { clientError, DatabaseError } from '../../errors.ts'
import type { Query, Row, Session, TransactionSession } from '../database.ts'
import { withTimeout } from './deadline.ts'
import { OpenTransaction } from './open-transaction.ts'
import type { SentStatement } from './open-transaction.ts'
import { endsSession, isUnprepared } from './errors/sqlstates.ts'
import { isFullQueue } from '../notifier/notification-queue.ts'
import { disconnectedError, translateError } from './errors/translate-error.ts'
import type { ErrorContext } from './errors/translate-error.ts'
import type { RunExclusive } from './mutex.ts'
import type { WatchedSession } from './response-watchdog.ts'
import type { Wire } from './wire.ts'

/**
 * A session over a library's connection. It runs one thing at a time, a query or a whole
 * transaction, so responses cannot be mixed up, and a lost connection fails only one statement. The
 * session ends permanently when the server says so, when the socket fails, or when a query times
 * out. Statements that were still waiting were never sent and may be retried.
 */
export function createSession(wire: Wire, options: WireSessionOptions): Session & WatchedSession {
  return new WireSession(wire, options)
}

export interface WireSessionOptions extends Pick<
  Session,
  'defaultIsolation' | 'roles' | 'isPooled'
> {
  readonly runExclusive: RunExclusive
  readonly timeoutMs: number
  /** The statement that begins a transaction. Default: READ COMMITTED. */
  readonly begin?: string | undefined
  /**
   * Send each single statement in a transaction too, so that the settings in `begin` apply to it.
   * Default: false.
   */
  readonly alwaysInTransaction?: boolean | undefined
  /** A statement that applies settings to each query outside a transaction. Default: none. */
  readonly setup?: string | undefined
  /** Whether queries that are `isPinned` are planned without sequential scans. Default: false. */
  readonly canPin?: boolean | undefined
  /** Default: never. */
  readonly isRetired?: (() => boolean) | undefined
}

const BEGIN = 'begin isolation level read committed'
// Pinned queries find one row by its key, so they do not need the other `PLAN_SETTINGS`.
const PIN = 'set local enable_seqscan = off'

class WireSession implements Session, WatchedSession {
  readonly defaultIsolation: Session['defaultIsolation']
  readonly roles: Session['roles']
  readonly isPooled: Session['isPooled']
  readonly #wire: Wire
  readonly #runExclusive: RunExclusive
  readonly #timeoutMs: number
  readonly #begin: string
  readonly #alwaysInTransaction: boolean
  readonly #setup: string | undefined
  readonly #canPin: boolean
  readonly #isRetired: WireSessionOptions['isRetired']
  #last: Promise<unknown> = Promise.resolve()
  #closing: Promise<void> | undefined
  #hasTimedOut = false
  #sent = 0
  #current: SentStatement | undefined

  constructor(wire: Wire, options: WireSessionOptions) {
    this.defaultIsolation = options.defaultIsolation
    this.roles = options.roles
    this.isPooled = options.isPooled
    this.#wire = wire
    this.#runExclusive = options.runExclusive
    this.#timeoutMs = options.timeoutMs
    this.#begin = options.begin ?? BEGIN
    this.#alwaysInTransaction = options.alwaysInTransaction ?? false
    this.#setup = options.setup
    this.#canPin = options.canPin ?? false
    this.#isRetired = options.isRetired
  }

  query(query: Query): Promise<readonly Row[]> {
    return this.#enqueue(() => withOneRetry(() => this.#runQuery(query)))
  }

  execute(text: string): Promise<void> {
    return this.#enqueue(() =>
      this.#send({ name: 'execute', values: [text] }, true, (wire) => wire.execute(text)),
    )
  }

  transaction<T>(work: (transaction: TransactionSession) => Promise<T>): Promise<T> {
    return this.#enqueue(() => this.#transact(work))
  }

  get isLost(): boolean {
    return this.#wire.isClosed
  }

  get isRetired(): boolean {
    return this.#isRetired?.() === true
  }

  get hasTimedOut(): boolean {
    return this.#hasTimedOut
  }

  get activity(): number | null {
    if (this.#current === undefined || isLong(this.#current)) return null
    return this.#sent + (this.#wire.received ?? 0)
  }

  markDead(): void {
    this.#hasTimedOut = true
    this.#wire.destroy()
  }

  close(): Promise<void> {
    this.#closing ??= this.#last.then(() => this.#wire.end())
    return this.#closing
  }

  destroy(): void {
    this.#wire.destroy()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #enqueue<T>(work: () => Promise<T>): Promise<T> {
    if (this.#closing !== undefined)
      throw clientError('this session is closed; connect() a new one')
    const turn = this.#runExclusive(work)
    this.#last = turn.catch(() => {})
    return turn
  }

  #runQuery(query: Query): Promise<readonly Row[]> {
    if (query.prelude !== undefined) {
      // A commit that is already sent would hide from the watchdog that a long value is still in transit.
      const last: Query = isLong(query) ? query : { ...query, isLast: true }
      return this.#transact((own) => own.query(last), `${this.#begin}; ${query.prelude}`)
    }
    if (this.#alwaysInTransaction) return this.#transact((transaction) => transaction.query(query))
    const setup = this.#setup
    if (setup === undefined) return this.#send(query, true, (wire) => wire.query(query))
    const { withoutSettings } = query
    if (withoutSettings !== undefined) {
      const sent: Query = withoutSettings === 'prepared' ? query : { ...query, isUnprepared: true }
      return this.#send(sent, true, (wire) => wire.queryInOneTrip?.(sent) ?? wire.query(sent))
    }
    const { queryAfter } = this.#wire
    if (queryAfter === undefined) return this.#transact((transaction) => transaction.query(query))
    return this.#send(query, true, () => queryAfter(setup, query))
  }

  async #transact<T>(
    work: (transaction: TransactionSession) => Promise<T>,
    begin = this.#begin,
  ): Promise<T> {
    const isPipelined = this.#wire.isPipelined === true
    let started: Promise<void> | undefined
    let committed: Promise<void> | undefined
    const transaction = new OpenTransaction(async (statement, send) => {
      if (!isPipelined) return this.#send(statement, false, send)
      const pin = statement.isPinned === true && this.#canPin ? PIN : undefined
      const isLast = statement.isLast === true
      if (started === undefined)
        started = this.#sendControl(pin === undefined ? begin : `${begin}; ${pin}`, isLast)
      // If this fails, so does the statement.
      else if (pin !== undefined) this.#sendControl(pin).catch(() => undefined)
      const sent = this.#send(statement, isLast, send)
      // If the statement fails, the server turns this commit into a rollback.
      if (isLast) committed = this.#sendControl('commit')
      const [begun, ran] = await Promise.allSettled([started, sent, committed])
      // The `begin` itself was cancelled, so the statement has committed alone.
      if (isLast && begun.status === 'rejected' && ran.status === 'fulfilled')
        throw disconnectedError(begun.reason, { statement: statement.name, mayHaveApplied: true })
      // All have settled, so this reports the first failure and not its consequences.
      return (await Promise.all([started, sent, committed]))[1]
    })
    try {
      if (!isPipelined) await this.#sendControl(begin)
      const result = await work(transaction)
      await transaction.finish()
      await (committed ?? this.#sendControl('commit'))
      return result
    } catch (error) {
      await transaction.rejectFurtherStatements()
      await this.#rollback()
      throw error
    }
  }

  async #sendControl(text: string, isCommitSent = text === 'commit'): Promise<void> {
    if (this.#wire.isTransactional === true) return
    const name = text.split(' ', 1)[0] ?? text
    await this.#send({ name }, isCommitSent, (wire) => wire.execute(text))
  }

  // If the rollback fails, the state of the connection is unknown.
  async #rollback(): Promise<void> {
    if (this.#wire.isClosed) return
    try {
      await this.#sendControl('rollback')
    } catch {
      this.#wire.destroy()
    }
  }

  // A library may report a broken socket with an unknown message, for example from TLS. A closed
  // connection then shows the cause.
  #failure(error: unknown, context: ErrorContext): DatabaseError {
    const failure = translateError(error, context)
    const isUnknown = failure.sqlstate === null && !failure.retryable
    return isUnknown && this.#wire.isClosed ? disconnectedError(error, context) : failure
  }

  async #send<T>(
    sentStatement: SentStatement,
    mayHaveApplied: boolean,
    send: (wire: Wire) => Promise<T>,
  ): Promise<T> {
    const { name: statement, timeoutMs = this.#timeoutMs } = sentStatement
    if (this.#wire.isClosed) throw lostError(statement, this.#wire.closeReason)
    this.#sent += 1
    this.#current = sentStatement
    try {
      const onTimeout = () => {
        this.#hasTimedOut = true
        return timeoutError(statement, timeoutMs, mayHaveApplied)
      }
      return await withTimeout(timeoutMs, send(this.#wire), onTimeout)
    } catch (error) {
      const failure = this.#failure(error, { statement, mayHaveApplied })
      if (endsConnection(failure)) this.#wire.destroy()
      if (isUnprepared(failure.sqlstate)) this.#wire.disablePrepare?.()
      throw failure
    } finally {
      if (this.#current === sentStatement) this.#current = undefined
    }
  }
}

/**
 * Retries a statement once in two cases. Behind a pooler it may have been prepared on another
 * connection, or by another client; then this and all later statements are sent unprepared. Or
 * its commit found the server's queue of notifications full; the second attempt then sends no
 * hint. In both cases it had no effect.
 */
export function withOneRetry<T>(send: () => Promise<T>): Promise<T> {
  return send().catch((error: unknown) => {
    if (!(error instanceof DatabaseError)) throw error
    if (!isUnprepared(error.sqlstate) && !isFullQueue(error)) throw error
    return send()
  })
}

// In characters. Over a slow network a longer value takes so long to arrive that a missing response
// means nothing.
const LONG_VALUE_LENGTH = 50_000

function isLong({ values = [] }: SentStatement): boolean {
  return values.some((value) => typeof value === 'string' && value.length > LONG_VALUE_LENGTH)
}

function endsConnection({ sqlstate, retryable, outcomeUnknown }: DatabaseError): boolean {
  return sqlstate === null ? retryable : outcomeUnknown || endsSession(sqlstate)
}

function timeoutError(
  statement: string,
  timeoutMs: number,
  mayHaveApplied: boolean,
): DatabaseError {
  return new DatabaseError(
    `statement ${statement} got no response after ${timeoutMs} ms, so its connection was closed. ` +
      'Check for locks and load on the server (pg_stat_activity), and for a full pooler; the next call connects again.',
    { sqlstate: null, statement, retryable: true, outcomeUnknown: mayHaveApplied },
  )
}

// The server may have reported why it ended the session while it was idle.
function lostError(statement: string, closeReason: unknown): DatabaseError {
  const context: ErrorContext = { statement, mayHaveApplied: false, isUnsent: true }
  const lost = disconnectedError(new Error('the connection was lost before it was sent'), context)
  if (closeReason === undefined) return lost
  const last = translateError(closeReason, context)
  return last.sqlstate === null
    ? lost
    : new DatabaseError(last.message, lost, { cause: closeReason })
}
