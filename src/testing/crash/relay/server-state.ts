import { CLIENT, endsRequest, firstStrings, hasType, isError, SERVER } from './protocol.ts'
import type { Message } from './protocol.ts'

/**
 * - `login`: until the first ReadyForQuery.
 * - `ready`: no extended query is open.
 * - `extended`: an extended query, such as a cursor, is open until the next Sync.
 * - `skipping`: an extended query has failed. The server ignores all messages before the next Sync.
 * - `copying`: the server reads the data of a COPY, and ignores Sync and Flush.
 * - `closed`: no response can arrive any more.
 */
type Phase = 'login' | 'ready' | 'extended' | 'skipping' | 'copying' | 'closed'
type Transaction = 'none' | 'open' | 'failed'

const TRANSACTIONS: Record<string, Transaction> = { I: 'none', T: 'open', E: 'failed' }

// The messages that end the response to each part of an extended query, unless an error does.
const EXTENDED_ENDS: Record<string, readonly string[]> = {
  [CLIENT.Parse]: [SERVER.ParseComplete],
  [CLIENT.Bind]: [SERVER.BindComplete],
  [CLIENT.Describe]: [SERVER.RowDescription, SERVER.NoData],
  [CLIENT.Execute]: [SERVER.CommandComplete, SERVER.PortalSuspended, SERVER.EmptyQueryResponse],
  [CLIENT.Close]: [SERVER.CloseComplete],
}
const ENDED_BY_READY = [CLIENT.Query, CLIENT.FunctionCall, CLIENT.Sync]

/** Follows the messages of a connection, to know which responses the server still owes. */
export class ServerState {
  phase: Phase = 'login'
  /** As of the last ReadyForQuery. */
  transaction: Transaction = 'none'
  /** The message that the server works on, and those that it has yet to read. */
  readonly #pending: Message[] = []

  isBusy(): boolean {
    return this.phase === 'login' || (this.phase !== 'closed' && this.#pending.length > 0)
  }

  /** Whether the server may wait for more messages before it completes its response. */
  needsInput(): boolean {
    return this.phase === 'copying' || (this.isBusy() && !this.#pending.some(endsRequest))
  }

  onSent(message: Message): void {
    this.#pending.push(message)
    this.#dropIgnored()
  }

  onReceived(message: Message): void {
    const ends = EXTENDED_ENDS[this.#pending[0]?.type ?? '']
    if (message.type === SERVER.ReadyForQuery) {
      if (this.phase !== 'login') this.#pending.shift()
      this.phase = 'ready'
      this.transaction = TRANSACTIONS[firstStrings(message)[0] ?? ''] ?? 'none'
    } else if (hasType(message, SERVER.CopyInResponse, SERVER.CopyBothResponse)) {
      this.phase = 'copying'
    } else if (ends !== undefined && hasType(message, SERVER.ErrorResponse, ...ends)) {
      this.#pending.shift()
      this.phase = isError(message) ? 'skipping' : 'extended'
    } else if (isError(message) && this.phase === 'copying') this.phase = 'ready'
    this.#dropIgnored()
  }

  #dropIgnored(): void {
    const pending = this.#pending
    // The first message is the COPY itself.
    while (this.phase === 'copying' && pending.length > 1) {
      if (hasType(pending.splice(1, 1)[0], CLIENT.CopyDone, CLIENT.CopyFail))
        this.phase = hasType(pending[0], CLIENT.Query) ? 'ready' : 'extended'
    }
    while (pending[0] !== undefined && !this.#getsResponse(pending[0])) pending.shift()
  }

  #getsResponse(message: Message): boolean {
    if (this.phase === 'skipping') return message.type === CLIENT.Sync
    return message.type in EXTENDED_ENDS || hasType(message, ...ENDED_BY_READY)
  }
}
