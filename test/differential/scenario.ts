import type { MillraceSide } from './millrace-side.ts'
import type { Observer } from './observer.ts'

/**
 * One behaviour, written for another queue (the peer) and as its migration guide says for Millrace.
 * Each side returns what a user would observe.
 */
export type Scenario<Peer> = {
  readonly title: string
  /** The peer's cells in the tables of the guides, or the labels of rows that compare all peers. */
  readonly rows: readonly string[]
  peer(side: Peer & Observer): Promise<unknown>
  millrace(side: MillraceSide & Observer): Promise<unknown>
} & ({ readonly same: unknown } | { readonly differs: Difference })

export interface Difference {
  /** The words with which a guide states the difference. */
  readonly stated: string
  readonly peer: unknown
  readonly millrace: unknown
}
