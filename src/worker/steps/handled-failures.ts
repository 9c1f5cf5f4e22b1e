import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'

/**
 * The failures that a handler has received. When it calls another workflow method, they are marked as
 * handled before that method has any effect. A manual retry keeps them, so that the handler takes the
 * same path again.
 */
export class HandledFailures {
  /** Whether the handler has received any failure in this run. */
  hasAny = false
  readonly #write: (names: readonly string[]) => Promise<void>
  #unmarked: string[] = []
  #marking: Promise<void> | undefined

  constructor(write: (names: readonly string[]) => Promise<void>) {
    this.#write = write
  }

  delivered(name: string, isMarked: boolean): void {
    this.hasAny = true
    if (!isMarked) this.#unmarked.push(name)
  }

  /** Marks all that were delivered until now. Undefined: nothing has to be awaited. */
  mark(): Promise<void> | undefined {
    if (this.#unmarked.length === 0) return this.#marking
    const names = this.#unmarked
    this.#unmarked = []
    this.#marking = (this.#marking ?? Promise.resolve()).then(() => this.#write(names))
    return this.#marking
  }
}

// It returns no row if the lease is gone.
export const markHandled: Statement<
  { id: string; run: number; worker: string; names: string },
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
  set is_handled = true
  where job_id = (select job_id from held) and name = any ($names::text::text[])
)
select job_id from held`,
)
