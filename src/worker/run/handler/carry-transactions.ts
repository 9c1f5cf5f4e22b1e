import { runInMicrotask } from '../../../core/async/ticks.ts'
import { decodeJson } from '../../../core/json.ts'
import { currentTransaction, inTransaction } from '../../../core/run-scope.ts'
import type { FollowUp, FollowUps } from '../../follow-ups/follow-ups.ts'

/** The part of `HandlerState` that a rollback undoes. */
interface TransactionalState {
  carry: unknown
  readonly followUps: FollowUps | undefined
  snapshot(): string | undefined
}

/** One call of the function of a `run.transaction`. */
interface Frame {
  readonly calls: FollowUp[]
  before: Savepoint | undefined
  /** After a timeout the function may still run. It then gets a carry of its own. */
  detached?: { carry: unknown }
}

interface Savepoint {
  /** The carry as JSON. */
  readonly text: string
  restore(): void
}

/** Makes changes to the carry, and calls of `run.enqueue`, part of the `run.transaction` that they are in. */
export class CarryTransactions {
  readonly #state: TransactionalState
  // A workflow can have several, in the order of their snapshots.
  readonly #open = new Set<Frame>()
  // Open transactions that had changed nothing when other code used the carry. A rollback must keep what that code changes.
  #bystanders: readonly Frame[] = []
  #isWatching = false
  // By the key in the async context. Timers and sockets keep that key alive, so it must not refer to the carry.
  readonly #frames = new Map<object | undefined, Frame>()

  constructor(state: TransactionalState) {
    this.#state = state
  }

  /** The carry without uncommitted changes. Undefined: there are none. */
  get committedCarry(): string | undefined {
    this.#advanceSavepoints()
    const [oldest] = this.#open
    return oldest?.before?.text
  }

  get uncommittedCalls(): readonly FollowUp[] {
    return [...this.#open].flatMap(({ calls }) => calls)
  }

  /** Where the calling code adds follow-ups. Undefined: it is not in a transaction. */
  get currentCalls(): FollowUp[] | undefined {
    return this.#current()?.calls
  }

  /** To be called for each use of `run.carry`. Returns the object that holds the carry for the calling code. */
  access(): { carry: unknown } {
    const current = this.#current()
    if (current?.detached !== undefined) return current.detached
    if (current !== undefined && this.#bystanders.includes(current)) this.#advanceSavepoints()
    const others = [...this.#open].filter((frame) => frame !== current)
    if (others.length > 0 && !this.#isWatching) {
      const text = this.#state.snapshot()
      this.#bystanders = others.filter(({ before }) => before?.text === text)
      this.#isWatching = true
      runInMicrotask(() => this.#advanceSavepoints())
    }
    return this.#state
  }

  #advanceSavepoints(): void {
    const savepoint = this.#bystanders.length > 0 ? createSavepoint(this.#state) : undefined
    for (const frame of this.#bystanders) {
      frame.before = savepoint ?? frame.before
      if (this.#open.delete(frame)) this.#open.add(frame)
    }
    this.#bystanders = []
    this.#isWatching = false
  }

  /** Calls `transact` with the arguments of `run.transaction`: `fn`, or a database and `fn`. */
  async run(
    args: readonly unknown[],
    transact: (args: readonly unknown[]) => Promise<unknown>,
  ): Promise<unknown> {
    const index = args.length > 1 ? 1 : 0
    const fn = args[index]
    if (typeof fn !== 'function') return transact(args)
    let last: Frame | undefined
    const call = async (tx: unknown): Promise<unknown> => {
      // Some libraries repeat a transaction.
      if (last !== undefined) this.#rollBack(last)
      const key = {}
      last = { calls: [], before: createSavepoint(this.#state) }
      this.#open.add(last)
      this.#frames.set(key, last)
      const value: unknown = await inTransaction(key, () => fn(tx))
      this.#frames.delete(key)
      return value
    }
    try {
      const value = await transact(args.with(index, call))
      if (last !== undefined) this.#open.delete(last)
      return value
    } catch (error) {
      if (last !== undefined) this.#rollBack(last)
      throw error
    }
  }

  #current(): Frame | undefined {
    return this.#frames.get(currentTransaction())
  }

  #rollBack(frame: Frame): void {
    this.#advanceSavepoints()
    const state = this.#state
    const { before } = frame
    const open = [...this.#open]
    this.#open.delete(frame)
    state.followUps?.releaseNames(frame.calls)
    const after = state.snapshot()
    frame.detached = { carry: after === undefined ? undefined : decodeJson(after) }
    if (before === undefined || before.text === after) return
    before.restore()
    for (const later of open.slice(open.indexOf(frame))) later.before = before
  }
}

/** It restores each object in place, because the handler may have the carry or a part of it in a variable. */
function createSavepoint(state: TransactionalState): Savepoint | undefined {
  const { carry } = state
  const text = state.snapshot()
  if (text === undefined) return undefined
  const copies = new Map<object, object>()
  function copy(value: unknown): void {
    if (typeof value !== 'object' || value === null || copies.has(value)) return
    copies.set(value, Array.isArray(value) ? [...value] : { ...value })
    Object.values(value).forEach(copy)
  }
  copy(carry)
  return {
    text,
    restore() {
      state.carry = carry
      for (const [target, fields] of copies) {
        for (const key of Object.keys(target)) Reflect.deleteProperty(target, key)
        for (const [key, field] of Object.entries(Object.getOwnPropertyDescriptors(fields)))
          Reflect.defineProperty(target, key, field)
      }
    },
  }
}
