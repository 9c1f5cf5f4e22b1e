import { DatabaseError } from '../../errors.ts'

/**
 * The server keeps notifications of all its databases in one queue, until every listening session
 * has read them. A session that stays in a transaction reads none, so the queue fills up. Once it
 * is full, every commit that sends a notification fails. Hints are not worth that: statements send
 * none while the queue is more than half full, and workers start to poll before that.
 */

/**
 * The condition for sending a hint. It takes less than a microsecond. It also makes the server
 * remove notifications that all sessions have read, which a full queue does not do by itself.
 */
export const HINTS_FIT = '(select pg_notification_queue_usage() < 0.5)'

/**
 * The same condition for messages of the application: they are sent as long as the commit can
 * succeed.
 */
export const MESSAGE_FITS = '(select pg_notification_queue_usage() < 0.9999)'

/** From this usage on, workers poll, because hints may soon be left out. */
const POLLING_THRESHOLD = 0.25

/** The state of the queue. Each ping of the listening connection reads it. */
export interface NotifyQueue {
  /** From 0 to 1. */
  readonly usage: number
  /** The size of the queue in pages of 8 kB. PostgreSQL 17 and later have a setting for it. */
  readonly pages: number
}

export const EMPTY_QUEUE: NotifyQueue = { usage: 0, pages: 1_048_576 }

/** The columns from which `parseNotifyQueue` reads the state. */
export const QUEUE_COLUMNS: string = `
  pg_notification_queue_usage() as usage,
  coalesce(current_setting('max_notify_queue_pages', true)::int4, ${EMPTY_QUEUE.pages}) as pages`

export function parseNotifyQueue(row: Readonly<Record<string, unknown>> | undefined): NotifyQueue {
  if (row === undefined) return EMPTY_QUEUE
  return { usage: Number(row['usage']), pages: Number(row['pages']) }
}

export function isFilling({ usage }: NotifyQueue): boolean {
  return usage >= POLLING_THRESHOLD
}

/**
 * How long to wait before the next ping. The usual queue of 8 GB takes longer than 30 seconds to
 * fill by a quarter; a smaller one is checked more often.
 */
export function pingInterval({ pages }: NotifyQueue, maxMs: number): number {
  return Math.min(maxMs, Math.max(MIN_PING_INTERVAL_MS, (maxMs * pages) / EMPTY_QUEUE.pages))
}

const MIN_PING_INTERVAL_MS = 2_000

/**
 * True if a commit failed because the queue was full. It has certainly not taken effect, so it can
 * be retried. Other errors with the code 54000 are permanent.
 */
export function isFullQueue(error: unknown): boolean {
  return error instanceof DatabaseError && error.sqlstate === '54000' && error.retryable
}

/** The error of a commit that found the queue full, or of a message that had no room. */
export function fullQueueError(statement: string, options?: ErrorOptions): DatabaseError {
  return new DatabaseError(
    `statement ${statement} had no effect: the server's queue of notifications is full. ${QUEUE_CURE}`,
    { sqlstate: '54000', statement, retryable: true, outcomeUnknown: false },
    options,
  )
}

const QUEUE_CURE =
  'A listening session has been in a transaction for a long time: end that transaction (the oldest xact_start in pg_stat_activity), ' +
  'then run: select pg_notification_queue_usage()'

export function fillingWarning({ usage }: Pick<NotifyQueue, 'usage'>): string {
  const percent = Math.round(usage * 100)
  return `the server's queue of notifications is ${percent} % full; jobs are found by polling until it is emptied. ${QUEUE_CURE}`
}
