import type { PGlite } from '@electric-sql/pglite'
import type { Mill, Producer, TransactionProducer } from 'millrace'

/** A library, used as an application uses it. The compiler checks each function against its real types. */
export interface Subject<Tx> {
  readonly embedded?: PGlite
  /** The library rolls back after any failed statement, even if a savepoint has undone it. */
  readonly remembersErrors?: true
  /** Those of an empty `run.transaction`, with `begin` and `commit`, at READ COMMITTED. Default: 4. */
  readonly roundTrips?: number
  transact(work: (tx: Tx) => Promise<void>): Promise<unknown>
  /** Opens a nested transaction, if the library has them. */
  nest?(tx: Tx, work: (inner: Tx) => Promise<void>): Promise<unknown>
  /** Adds a row to `orders`. */
  insert(tx: Tx, id: number): unknown
  inside(mill: Mill, tx: Tx): TransactionProducer
  /** Passes the whole database to `mill.in`. */
  whole(mill: Mill): Producer
  close(): Promise<unknown>
}
