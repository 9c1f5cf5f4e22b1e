import type { Sender } from '../borrowed/sender.ts'

/**
 * A query builder or ORM whose transactions have no `query(text, values)`. Millrace imports none of
 * them and recognises their objects by shape. test/libraries runs the real packages.
 */
export interface Library {
  readonly name: string
  /** It has a method `query`, which does not accept an SQL string. */
  readonly hasOtherQuery?: true
  /** True for its databases and its transactions. */
  matches(value: unknown): boolean
  /** False for a whole database. */
  isTransaction(value: unknown): boolean
  /** Undefined if the transaction is on a driver that Millrace does not know. */
  senderOf(tx: unknown): Sender | undefined
  /** Calls `work` once, in a new transaction that may take at least `timeoutMs`. Default: `db.transaction(work)`. */
  open?(db: unknown, work: Work, timeoutMs?: number): unknown
}

export type Work = (tx: unknown) => Promise<unknown>
