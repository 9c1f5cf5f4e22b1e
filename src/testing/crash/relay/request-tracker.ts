import { isBackgroundWrite, ownerOf } from './background.ts'
import type { Owner } from './background.ts'
import type { RelayedRequest } from './observer.ts'
import { CLIENT, firstStrings, hasType } from './protocol.ts'
import type { Message } from './protocol.ts'
import type { ServerState } from './server-state.ts'
import { BEGIN, COMMIT, ROLLBACK, statementsOf, writeOf } from './writes.ts'
import type { Write } from './writes.ts'

/** Finds the statements in the requests of a connection, and follows their writes to the commit. */
export class RequestTracker {
  owner: Owner = 'application'
  /** The current transaction is Millrace's own, and has written nothing for a caller. */
  isBackground = false
  readonly #server: ServerState
  readonly #clientPort: number | undefined
  readonly #prepared = new Map<string, string>()
  #uncommitted: Write[] = []

  constructor(server: ServerState, clientPort: number | undefined) {
    this.#server = server
    this.#clientPort = clientPort
  }

  /** Returns the SQL that the messages run. Outside a case too, it must see them all, to know what is prepared. */
  readTexts(messages: readonly Message[]): string[] {
    return messages.flatMap((message) => {
      if (message.type === CLIENT.Startup) {
        this.owner = ownerOf(message)
        this.isBackground = this.#hasBackgroundWork()
      }
      if (!hasType(message, CLIENT.Query, CLIENT.Parse, CLIENT.Bind)) return []
      const [first = '', second = ''] = firstStrings(message)
      if (message.type === CLIENT.Query) return [first]
      if (message.type === CLIENT.Bind) return [this.#prepared.get(second) ?? '']
      this.#prepared.set(first, second)
      return []
    })
  }

  /** Records a request. The server must have responded to all earlier ones. */
  track(messages: readonly Message[], volatileFunctions: ReadonlySet<unknown>): RelayedRequest {
    const { phase, transaction } = this.#server
    if (transaction === 'none' && phase !== 'extended') {
      this.#uncommitted = []
      this.isBackground = this.#hasBackgroundWork()
    }
    const texts = phase === 'skipping' ? [] : this.readTexts(messages)
    const statements = texts.flatMap(statementsOf).filter((sql) => sql !== '')
    const writes: Write[] = []
    const committed: Write[] = []
    let isOpen = transaction !== 'none'
    for (const sql of statements) {
      const write = writeOf(sql, volatileFunctions)
      if (write !== undefined && !isBackgroundWrite(this.owner, write)) {
        writes.push(write)
        this.#uncommitted.push(write)
        this.isBackground = false
      }
      isOpen ||= BEGIN.test(sql)
      if (!COMMIT.test(sql) && !ROLLBACK.test(sql)) continue
      if (COMMIT.test(sql) && transaction !== 'failed') committed.push(...this.#uncommitted)
      this.#uncommitted = []
      isOpen = false
    }
    if (!isOpen && !hasType(messages.at(-1), CLIENT.Flush))
      committed.push(...this.#uncommitted.splice(0))
    return { clientPort: this.#clientPort, statements, writes, committed }
  }

  /** No later commit includes these writes. Default: all. */
  forget(writes: readonly Write[] = this.#uncommitted): void {
    this.#uncommitted = this.#uncommitted.filter((write) => !writes.includes(write))
  }

  #hasBackgroundWork(): boolean {
    return this.owner === 'lane' || this.owner === 'notifier'
  }
}
