import type { Mill } from 'millrace'

/** Where Millrace runs: a kind of server, a pooler, a namespace, a role. */
export interface Environment {
  readonly isEmbedded?: boolean
  /** Opens a client on migrated tables. */
  open(): Promise<Mill>
  /** The quoted name of a table there, for statements of the test. */
  table(name: string): string
  /** Runs a statement on a separate session. Null if only the client can reach the data. */
  readonly query: RunQuery | null
  /** Notifications arrive. */
  readonly hasNotifications: boolean
  /** Runs a function in a transaction of the application, committed unless it throws. Null if there is none. */
  readonly transaction: ((work: (tx: Queryable) => Promise<void>) => Promise<void>) | null
}

export type RunQuery = (text: string) => Promise<readonly Readonly<Record<string, unknown>>[]>

/** The methods that clients of node-postgres and transactions of PGlite share. */
export interface Queryable {
  query(text: string, values: unknown[]): Promise<{ rows: unknown[] }>
}
