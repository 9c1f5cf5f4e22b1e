import type { Warn } from '../../../core/warn.ts'
import { clientError } from '../../../errors.ts'
import type { Engine, ListenHandlers, Listening, Session, SessionOptions } from '../../database.ts'
import type { Namespace } from '../../namespace.ts'
import {
  openPgliteConnection,
  warnOfRawTransaction,
  type PgliteConnection,
  type PgliteTarget,
} from './pglite-connection.ts'
import { describeFileError } from './file-errors.ts'
import { warnOfUnlockedDirectory } from './instance-lock.ts'
import { createMaintenance, findMissingMember, type Maintenance } from './maintenance.ts'
import { listenOnPglite } from './pglite-listening.ts'
import { createSession } from '../session.ts'

const NOT_SYNCED =
  'The embedded database cannot sync its files, so a power failure can destroy it. Use a PostgreSQL server, or pass durable: false for throwaway data.'
const ABORTED = 'The embedded database has stopped. Its calls reject until it is opened again.'

/**
 * The engine for PGlite, PostgreSQL in this process. All sessions share one connection, with the
 * application too if it passed the instance. Statements take turns. Queries have no timeout, since
 * a running query blocks the process. Only waiting for another transaction can take long, and that
 * is limited to WAIT_TIMEOUT_MS.
 *
 * On the caller's instance each turn is a transaction of PGlite, so it never runs inside the
 * caller's. Settings are applied with `set local`, so they do not affect the caller's statements.
 */
export function createPgliteEngine(target: PgliteTarget): Engine {
  return new PgliteEngine(target)
}

/** The data directory that this engine opens. Undefined for a server, for memory and for the caller's PGlite. */
export function embeddedDirectory(engine: Engine): string | undefined {
  return engine instanceof PgliteEngine ? engine.directory : undefined
}

/** The lock of a connected engine's directory, also for the caller's PGlite. */
export function directoryLockOf(engine: Engine): PgliteConnection['lock'] {
  return engine instanceof PgliteEngine ? engine.lock : undefined
}

/** Whether a connected engine is on a PGlite that Millrace cannot vacuum. */
export function lacksMaintenance(engine: Engine): boolean {
  return engine instanceof PgliteEngine && !engine.canMaintain
}

/** One of these aborts when a connected embedded database can never be used again. None for a server. */
export function failureSignalsOf(engine: Engine): readonly AbortSignal[] {
  if (!(engine instanceof PgliteEngine)) return []
  return [engine.aborted, engine.lock?.lost].filter((signal) => signal !== undefined)
}

export class PgliteEngine implements Engine {
  readonly driver = 'pglite'
  readonly isSingleConnection = true
  readonly directory: string | undefined
  lock: PgliteConnection['lock']
  aborted: AbortSignal | undefined
  canMaintain = true
  readonly #target: PgliteTarget
  #connection: Promise<PgliteConnection> | undefined
  readonly #namespaces = new Map<string, Namespace>()
  #maintenance: Maintenance | undefined
  #warn: Warn | undefined
  #stopReporting: (() => void) | undefined
  #closing: Promise<void> | undefined

  constructor(target: PgliteTarget) {
    this.#target = target
    this.directory = 'directory' in target ? target.directory : undefined
  }

  async startWithTables(): Promise<boolean> {
    if (this.#connection !== undefined) return false
    const { startedWithTables } = await this.#connected(true)
    return startedWithTables
  }

  async maintain(namespace: Namespace, warn: Warn): Promise<void> {
    if ('instance' in this.#target) this.#warn = warn
    const isFirst = this.#namespaces.size === 0
    this.#namespaces.set(namespace.channel, namespace)
    const connection = await this.#connected()
    if (isFirst) this.#reportFaults(connection, warn)
    this.#maintenance ??= await createMaintenance(connection, this.#namespaces, warn)
  }

  #reportFaults({ database, lock, unsyncedReason, aborted }: PgliteConnection, warn: Warn): void {
    const { directory } = this
    if (lock === undefined && !database.closed) warnOfUnlockedDirectory(database, warn)
    if (unsyncedReason !== undefined) warn(NOT_SYNCED, { directory, reason: unsyncedReason })
    const report = (): void =>
      warn(ABORTED, { directory, reason: describeFileError(aborted.reason), error: aborted.reason })
    aborted.addEventListener('abort', report)
    this.#stopReporting = () => aborted.removeEventListener('abort', report)
  }

  async connect({ prepare = true }: SessionOptions): Promise<Session> {
    const connection = await this.#connected()
    const { database, preparingWire, runExclusive, lock, aborted } = connection
    const wire = (prepare ? preparingWire : undefined) ?? connection.wire
    this.canMaintain = findMissingMember(connection) === undefined
    this.lock = lock
    this.aborted = aborted
    const turn: typeof runExclusive = (work) => {
      if (this.#warn !== undefined) warnOfRawTransaction(database, this.#warn)
      return runExclusive(work).finally(this.#maintenance?.startIfDue)
    }
    return createSession(wire, { runExclusive: turn, timeoutMs: Number.POSITIVE_INFINITY })
  }

  async listen(channel: string, handlers: ListenHandlers): Promise<Listening> {
    return listenOnPglite(await this.#connected(), channel, handlers)
  }

  close(): Promise<void> {
    this.#closing ??= Promise.all([this.#connection, this.#maintenance?.finish()])
      .then(([connection]) => connection?.close())
      .finally(this.#stopReporting)
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  // The instance starts with the first session. After a failure the next session tries again.
  #connected(withTables = false): Promise<PgliteConnection> {
    if (this.#closing !== undefined)
      return Promise.reject(clientError('this engine is closed; open() a new client'))
    this.#connection ??= openPgliteConnection(this.#target, withTables).catch((error: unknown) => {
      this.#connection = undefined
      throw error
    })
    return this.#connection
  }
}
