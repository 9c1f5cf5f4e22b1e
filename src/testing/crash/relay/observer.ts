import type { Write } from './writes.ts'

/** A request of the application that executes statements. */
export interface RelayedRequest {
  /** The port of the client's socket, which identifies its connection. */
  readonly clientPort: number | undefined
  /** Without comments and string literals. */
  readonly statements: readonly string[]
  readonly writes: readonly Write[]
  /** The writes that it commits, including those of earlier requests. */
  readonly committed: readonly Write[]
}

/** Lets a case delay a request, or make it fail. It is called outside the turn of a commit, so that others can pass. */
export interface RequestObserver {
  /** With `fail`, the server runs none of the request, and aborts its transaction. The client gets a statement timeout. */
  before(request: RelayedRequest): Promise<'send' | 'fail'>
  /** The server has responded, and the client gets the response when this resolves. Not called after `fail`. */
  after(request: RelayedRequest, hasFailed: boolean): Promise<void>
}

export const STATEMENT_TIMEOUT = {
  sqlstate: '57014',
  message: 'crashTest: canceling statement due to statement timeout',
} as const
