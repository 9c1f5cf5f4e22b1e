import { messageOf } from '../../../core/error-message.ts'
import { decodeJson, encodeJson } from '../../../core/json.ts'
import type { LossReport } from '../../../core/lost-data.ts'
import { checkLength } from '../../../core/payload-limits.ts'
import { asRefusal } from '../../../core/refusal.ts'
import type { Warn } from '../../../core/warn.ts'
import { initialCarry } from '../../../jobs/define/definition.ts'
import type { Definition } from '../../../jobs/define/definition.ts'
import { WITH_FOLLOW_UPS } from '../../claim/send/claim-statements.ts'
import { asFinal } from '../../final-errors.ts'
import type { DueTime } from '../../settle/outcome.ts'
import type { Abandonment } from '../../steps/workflow-host.ts'
import type { Workflow } from '../../steps/workflow.ts'
import type { FollowUp, FollowUps } from '../../follow-ups/follow-ups.ts'
import type { RunOutput } from '../../output/run-output.ts'
import type { RunProgress } from '../services/progress-writer.ts'
import type { CarryTransactions } from './carry-transactions.ts'

/**
 * What the handler has done with its run so far: the carry, a pause, a checkpoint, and
 * jobs to enqueue.
 */
export class HandlerState {
  /** `run.carry`: the handler reads it and assigns to it. */
  carry: unknown
  /** Whether the handler's path may depend on the carry. Reads by middleware before the handler do not count. */
  hasReadCarry = false
  /** When the job is due again. Null: the handler has not paused. */
  pausedUntil: DueTime | null = null
  /** The input for `run.restart`, as JSON, once it is validated. */
  restart: Promise<string> | undefined
  /** The parsed input, if the kind computes options from it. */
  input: unknown
  /** The last checkpoint. It may still be running; it ends after all earlier ones. */
  lastSave: Promise<void> | undefined
  /** Created by the first workflow method. */
  workflow: Workflow | undefined
  /** The functions of `run.defer` that have not been called. */
  deferred: (() => unknown)[] | undefined
  /** Notifies middleware that the handler will not end. */
  onAbandoned: ((reason: Abandonment) => void) | undefined
  /** Created by the first `run.enqueue`. */
  followUps: FollowUps | undefined
  /** Created by the first `run.transaction`. */
  declare transactions: CarryTransactions | undefined
  /** Only if the kind has a carry. */
  declare lossReport: LossReport | undefined
  /** Only if the kind declares an output. */
  declare output: RunOutput | undefined
  /** The last `run.progress`, unless the output stores it. */
  declare progress: RunProgress | undefined
  /** `run.signal` was read outside of steps. */
  declare hasReadSignal: true | undefined
  /** Middleware has called the handler. */
  declare hasPassedMiddleware: true | undefined
  /** Why the run is refused. Whatever the handler does afterwards is ignored. */
  declare refusal: Error | undefined
  declare hasCheckpointAfterAbort: true | undefined
  #hasCheckpoint = false
  /** The stored carry, as JSON. Null: the kind has no carry. */
  #saved: string | null

  constructor(carry: unknown, saved: string | null) {
    this.carry = carry
    this.#saved = saved
  }

  /**
   * The carry as JSON. Undefined: it has not changed, or the kind has none. Throws if it
   * cannot be stored.
   */
  changedCarry(): string | undefined {
    const text = this.carryText()
    return text === undefined || text === this.#saved ? undefined : text
  }

  /** The carry as JSON, without uncommitted changes. Undefined: the kind has none. Throws if it cannot be stored. */
  carryText(): string | undefined {
    if (this.#saved === null) return undefined
    return this.transactions?.committedCarry ?? carryText(this.carry, this.lossReport)
  }

  /** The carry as the handler sees it. Undefined: the kind has none, or it is not JSON at the moment. */
  snapshot(): string | undefined {
    try {
      return this.#saved === null ? undefined : encodeJson(this.carry)
    } catch {
      return undefined
    }
  }

  /** If the run has never changed its carry, the next one repeats all of its calls, so they are not saved. */
  needsSave(text: string, unsaved: readonly FollowUp[]): boolean {
    return text !== this.#saved || (this.#hasCheckpoint && unsaved.length > 0)
  }

  /** To be called when this carry has been stored. */
  markSaved(text: string): void {
    this.#saved = text
    this.#hasCheckpoint = true
  }
}

/**
 * Throws if the stored carry cannot be read, or if the kind's function for the initial carry throws.
 */
export function createHandlerState(
  definition: Definition,
  input: unknown,
  { carry: claimed, warn }: { readonly carry: string | null; readonly warn?: Warn },
): HandlerState {
  const report =
    definition.carry === null
      ? undefined
      : warn && { warn, part: 'the carry', name: definition.name }
  const stored = claimed?.startsWith(WITH_FOLLOW_UPS) === true ? claimed.slice(1) : claimed
  const carry = stored === null ? initialCarry(definition, input, report) : decodeJson(stored)
  const state = new HandlerState(
    carry,
    definition.carry === null ? null : (stored ?? encodeJson(carry)),
  )
  if (definition.derived.length > 0) state.input = input
  if (report !== undefined) state.lossReport = report
  return state
}

/** The carry cannot be stored as JSON. `cause` says where the problem is. */
export class UnstorableCarryError extends TypeError {}

function carryText(carry: unknown, report: LossReport | undefined): string {
  try {
    return checkLength(encodeJson(carry, false, report))
  } catch (cause) {
    const reason = messageOf(cause)
    const error = new UnstorableCarryError(`the carry cannot be stored: ${reason}`, { cause })
    throw cause instanceof RangeError ? asRefusal('unstorable-value', error) : asFinal(error)
  }
}
