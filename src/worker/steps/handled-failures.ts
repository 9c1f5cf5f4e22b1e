import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { controlErrorOf, GiveUp } from '../settle/control-errors.ts'

export interface DeliveredFailure {
  readonly name: string
  /** Of `run.gather`, or of a `run.callMany` that threw. */
  readonly isGather: boolean
  /** What the handler got, if the failure was thrown. */
  readonly error?: Error | undefined
  /** Whether the handler has used the promise of the call, and so can have seen the failure. Default: it has. */
  readonly isReceived?: (() => boolean) | undefined
}

/**
 * The failures that a handler has received. When it calls another workflow method, they are marked as
 * handled before that method has any effect. A manual retry keeps them, so that the handler takes the
 * same path again.
 */
export class HandledFailures {
  /** Whether the handler has received any failure in this run. */
  hasAny = false
  readonly #write: (failures: readonly DeliveredFailure[]) => Promise<void>
  #unmarked: DeliveredFailure[] = []
  #marking: Promise<void> | undefined

  constructor(write: (failures: readonly DeliveredFailure[]) => Promise<void>) {
    this.#write = write
  }

  delivered(failure: DeliveredFailure, isMarked: boolean): void {
    this.hasAny = true
    if (!isMarked) this.#unmarked.push(failure)
  }

  /** Whether the handler has called no workflow method after this failure, in any run. */
  isUnhandled(name: string): boolean {
    return this.#unmarked.some((failure) => failure.name === name)
  }

  /** Marks all that were received until now. Undefined: nothing has to be awaited. */
  mark(): Promise<void> | undefined {
    if (!this.#unmarked.some(isReceived)) return this.#marking
    const failures = this.#unmarked.filter(isReceived)
    this.#unmarked = this.#unmarked.filter((failure) => !isReceived(failure))
    this.#marking = (this.#marking ?? Promise.resolve()).then(() => this.#write(failures))
    return this.#marking
  }

  /**
   * To be called with the error that ends the handler. Its own `GiveUp` means that it has handled its failures.
   * `run.gather` throws a `GiveUp` too, and a retry cannot tell the two apart. So failed gathers are marked here.
   */
  markIfGivenUp(thrown: unknown): Promise<void> | undefined {
    const gathers = this.#unmarked.filter((failure) => failure.isGather && isReceived(failure))
    const giveUp = controlErrorOf(thrown)
    const isOwn = giveUp instanceof GiveUp && gathers.every(({ error }) => error !== giveUp)
    return isOwn && gathers.length > 0 ? this.#write(gathers) : undefined
  }
}

function isReceived(failure: DeliveredFailure): boolean {
  return failure.isReceived?.() !== false
}

// It returns no row if the lease is gone. A call of `run.gather` is also marked like a discarded call (`isDiscarded`).
// A gather is recorded as completed, so a retry needs that mark to see that its failure was caught (`is_caught_gather`).
export const markHandled: Statement<
  { id: string; run: number; worker: string; names: string; gathers: string },
  { job_id: string }
> = statement(
  'mark_handled',
  `
with held as materialized (
  select job_id
  from millrace.leases
  where job_id = $id::text and run = $run::int and worker = $worker::text
  for key share
),
marked as (
  update millrace.steps
  set
    is_handled = true,
    is_starting = is_starting or name = any ($gathers::text::text[]),
    generation = coalesce(generation, case when name = any ($gathers::text::text[]) then 0 end)
  where job_id = (select job_id from held) and name = any ($names::text::text[])
)
select job_id from held`,
)
