import { InvalidOptionError } from '../../errors.ts'

export interface Undoable {
  /** The transaction was rolled back, so the run is not settled. */
  settlementUndone(): void
}

/**
 * The state of the one transaction in which a run may settle itself. While it is open it locks the
 * lease. So if the run ends in another way, the transaction has to end first: it is told to roll
 * back. Only if its commit is running already does it still settle the run.
 */
export class SelfSettlement {
  readonly #run: Undoable
  #phase: 'none' | 'open' | 'settled' | 'undone' = 'none'
  // Created by `begin`, because most runs have no transaction.
  #endReason: (() => Error) | undefined
  #rollback: AbortController | undefined
  #open: Promise<unknown> | undefined
  #ended: Promise<boolean> | undefined

  constructor(run: Undoable) {
    this.#run = run
  }

  get phase(): 'none' | 'open' | 'settled' | 'undone' {
    return this.#phase
  }

  /** The run is decided, so calls of its handler have no effect any more. */
  get isOver(): boolean {
    return this.#endReason !== undefined
  }

  /**
   * Starts the transaction. Only the first call does. The run must not wait for the promise, since
   * `work` may take longer than the run.
   */
  begin<T>(work: (rollbackSignal: AbortSignal) => Promise<T>): Promise<T> {
    if (this.#phase !== 'none') return Promise.reject(secondCallError())
    if (this.#endReason !== undefined) return Promise.reject(this.#endReason())
    this.#phase = 'open'
    this.#rollback = new AbortController()
    const working = work(this.#rollback.signal)
    this.#open = working
    // Handled here, or a handler that does not await the promise would end the process.
    this.#ended = working.then(
      () => this.#finish('settled'),
      () => this.#finish('undone'),
    )
    return working
  }

  /**
   * Rolls the transaction back, or prevents it from starting. Undefined: none is open.
   * Otherwise resolves when it has ended, with true if it settled the run after all. Only the
   * first reason counts.
   */
  end(reason: () => Error): Promise<boolean> | undefined {
    const isFirst = this.#endReason === undefined
    this.#endReason ??= reason
    if (isFirst && this.#rollback !== undefined) this.#rollback.abort(reason())
    return this.#phase === 'open' ? this.#ended : undefined
  }

  /** Waits for a transaction that the handler did not await. Rejects if it does. */
  async leftOpen(): Promise<void> {
    if (this.#phase === 'open') await this.#open
  }

  #finish(phase: 'settled' | 'undone'): boolean {
    this.#phase = phase
    if (phase === 'undone') this.#run.settlementUndone()
    return phase === 'settled'
  }
}

function secondCallError(): InvalidOptionError {
  return new InvalidOptionError(
    'transaction',
    'a second call',
    'a run can settle itself only once. Write everything in one transaction.',
  )
}

// A worker that stops waits this long for a transaction that it cannot end.
export const RELEASE_TIMEOUT_MS: number = 1_000

/** The error of a call after the end of the run. */
export function runEndedError(): Error {
  return new Error('the run is over: await run.transaction() before the handler returns')
}

/** Throws if the run is decided: what the call does would get lost silently. */
export function assertUnsettled({ phase, isOver }: SelfSettlement, method: string): void {
  if (phase !== 'settled' && !isOver) return
  const when = phase === 'settled' ? 'its transaction' : 'the run'
  throw new InvalidOptionError(
    method,
    `a call after the end of ${when}`,
    `it would have no effect any more. Await run.${method}() before ${when} ends.`,
  )
}
