import { wait } from '../../core/async/wait.ts'
import { CHUNK_SIZE } from '../../jobs/change/bulk-chunks.ts'
import { MAX_CHILDREN } from './child-jobs.ts'
import type { ChildChunk } from './child-jobs.ts'
import { DISCARDED_PREFIX, hashOfInput } from './input-hash.ts'
import { CHILD_POLL_INTERVAL_MS } from './retry-children.ts'
import type { ChildMove } from './retry-children.ts'
import type { StepRow } from './step-statements.ts'
import type { Child } from './step-store.ts'
import type { Workflow } from './workflow.ts'

interface OldChild {
  readonly id: string
  /** Of its kind and input. Undefined: its record is deleted. */
  readonly hash: string | undefined
  position: number
}

// Each row has an input of up to `maxPayload`.
const PAGE_SIZE = 100

/**
 * A call that a retry with `from` has discarded, so its inputs may have changed. An old child whose input is passed
 * again moves to the position of that input, and so keeps its steps and idempotency keys. The others are detached.
 * After a crash, the next run matches those that were not retried yet.
 */
export class DiscardedCall {
  readonly #workflow: Workflow
  readonly #row: StepRow
  /** By position. */
  readonly #unmatched = new Map<number, OldChild>()
  readonly #byHash = new Map<string | undefined, Set<OldChild>>()
  /** Positions whose children were started or retried since. */
  readonly #started = new Set<number>()
  // A child whose position is needed waits beyond all inputs, because a later chunk may match it.
  #sparePosition = MAX_CHILDREN

  private constructor(workflow: Workflow, row: StepRow) {
    this.#workflow = workflow
    this.#row = row
  }

  /** `retriedAfter`: the last run before the retry. */
  static async load(
    workflow: Workflow,
    row: StepRow,
    retriedAfter: number,
  ): Promise<DiscardedCall> {
    const { host, recorder } = workflow
    const call = new DiscardedCall(workflow, row)
    for (let after: number | undefined = -1; after !== undefined;) {
      recorder.throwIfStopped()
      const page = await host.services.steps.readChildren(host, {
        name: row.name,
        after,
        max: PAGE_SIZE,
      })
      for (const { child_id: id, position, run, kind, payload, input_hash } of page) {
        if (run > retriedAfter) call.#started.add(position)
        else
          call.#add({
            id,
            position,
            hash:
              kind === null || payload === null
                ? undefined
                : (input_hash ?? hashOfInput({ kind, payload })),
          })
      }
      after = page[PAGE_SIZE - 1]?.position
    }
    return call
  }

  /** Afterwards each position of the chunk is free, or has a child with its input. */
  async prepare({ children, isLast, hash }: ChildChunk & { readonly hash: string }): Promise<void> {
    const recorded = this.#row.input_hash
    const isUnchanged =
      isLast && recorded !== null ? recorded === DISCARDED_PREFIX + hash : undefined
    const changed = children.filter((child) => !this.#keepInPlace(child, isUnchanged))
    const displaced = changed.flatMap(({ position }) => this.#unmatched.get(position) ?? [])
    const moves = changed.flatMap(({ position, job }) => {
      const [old] = this.#byHash.get(hashOfInput(job)) ?? []
      if (old === undefined) return []
      this.#remove(old)
      return { id: old.id, position }
    })
    if (isLast) await this.#detachUnmatched()
    // Two statements, because the unique index on positions allows no swap.
    await this.#move(displaced.map((old) => this.#displace(old)))
    await this.#move(moves)
  }

  /** `isUnchanged` refers to all inputs of the call, and is undefined if that is not known. */
  #keepInPlace({ position, job }: Child, isUnchanged: boolean | undefined): boolean {
    const old = this.#unmatched.get(position)
    if (old === undefined) return this.#started.has(position)
    const isKept =
      old.hash === undefined
        ? isUnchanged !== false
        : isUnchanged === true || old.hash === hashOfInput(job)
    if (isKept) this.#remove(old)
    return isKept
  }

  #add(old: OldChild): void {
    this.#unmatched.set(old.position, old)
    this.#byHash.set(old.hash, (this.#byHash.get(old.hash) ?? new Set<OldChild>()).add(old))
    this.#sparePosition = Math.max(this.#sparePosition, old.position)
  }

  #remove(old: OldChild): void {
    this.#unmatched.delete(old.position)
    this.#byHash.get(old.hash)?.delete(old)
  }

  #displace(old: OldChild): ChildMove {
    this.#sparePosition += 1
    if (this.#unmatched.delete(old.position)) this.#unmatched.set(this.#sparePosition, old)
    old.position = this.#sparePosition
    return { id: old.id, position: old.position }
  }

  async #move(moves: readonly ChildMove[]): Promise<void> {
    const { host, recorder } = this.#workflow
    recorder.throwIfStopped()
    if (moves.length > 0) await host.services.steps.moveChildren(host, moves)
  }

  async #detachUnmatched(): Promise<void> {
    const { host, recorder } = this.#workflow
    const { clock, steps } = host.services
    const ids = Array.from(this.#unmatched.values(), ({ id }) => id)
    for (let done = 0; done < ids.length;) {
      recorder.throwIfStopped()
      if (await steps.detachChildren(host, ids.slice(done, done + CHUNK_SIZE))) done += CHUNK_SIZE
      else await wait(clock, CHILD_POLL_INTERVAL_MS, host.stop.signal)
    }
    if (ids.length > 0) await host.output?.discardReplacedChildren()
  }
}
