import { decodeJson, encodeJson } from '../../core/json.ts'
import { initialCarry } from '../../jobs/define/definition.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import type { Definition } from '../../jobs/define/definition.ts'
import { asFinal } from '../final-errors.ts'
import type { DueTime } from '../settle/outcome.ts'
import type { RunScope } from '../../core/run-scope.ts'
import type { Abandonment } from '../steps/workflow-host.ts'
import type { Workflow } from '../steps/workflow.ts'

const NONE: readonly never[] = []

/**
 * What the handler has done with its run so far: the carry, a pause, a checkpoint, and
 * jobs to enqueue.
 */
export class RunState {
  /** `run.carry`: the handler reads it and assigns to it. */
  carry: unknown
  /** When the job is due again. Null: the handler has not paused. */
  pausedUntil: DueTime | null = null
  /** The input for `run.restart`, as JSON, once it is validated. */
  restart: Promise<string> | undefined
  /** The last checkpoint. It may still be running; it ends after all earlier ones. */
  lastSave: Promise<void> | undefined
  /** Created by the first workflow method. */
  workflow: Workflow | undefined
  /** The functions of `run.defer` that have not been called. */
  deferred: (() => unknown)[] | undefined
  /** How many lines `run.log` has got. */
  declare logLines: number | undefined
  /** The scope that the handler runs in, if it needs one. */
  scope: RunScope | undefined
  /** Notifies middleware that the handler will not end. */
  onAbandoned: ((reason: Abandonment) => void) | undefined
  // Most runs enqueue no jobs, so the array is allocated lazily.
  #followUps: Promise<NewJob>[] | undefined
  /** The stored carry, as JSON. Null: the kind has no carry. */
  #saved: string | null

  constructor(carry: unknown, saved: string | null) {
    this.carry = carry
    this.#saved = saved
  }

  /** Jobs to enqueue when the run is settled. Some may still be undergoing validation. */
  get followUps(): readonly Promise<NewJob>[] {
    return this.#followUps ?? NONE
  }

  addFollowUp(job: Promise<NewJob>): void {
    this.#followUps ??= []
    this.#followUps.push(job)
  }

  /**
   * The carry as JSON. Undefined: it has not changed, or the kind has none. Throws if it
   * cannot be stored.
   */
  changedCarry(): string | undefined {
    const text = this.carryText()
    return text === undefined || this.isSaved(text) ? undefined : text
  }

  /** The carry as JSON. Undefined: the kind has none. Throws if it cannot be stored. */
  carryText(): string | undefined {
    return this.#saved === null ? undefined : carryText(this.carry)
  }

  isSaved(text: string): boolean {
    return text === this.#saved
  }

  /** To be called when this carry has been stored. */
  markSaved(text: string): void {
    this.#saved = text
  }
}

/**
 * Throws if the stored carry cannot be read, or if the kind's function for the initial carry throws.
 */
export function createRunState(
  definition: Definition,
  input: unknown,
  stored: string | null,
): RunState {
  const carry = stored === null ? initialCarry(definition, input) : decodeJson(stored)
  return new RunState(carry, definition.carry === null ? null : (stored ?? encodeJson(carry)))
}

/**
 * All jobs to enqueue, once they are validated, even those that are added meanwhile. Rejects if one
 * is invalid, also if the handler did not await that `run.enqueue`.
 */
export async function awaitFollowUps(state: RunState): Promise<readonly NewJob[]> {
  if (state.followUps.length === 0) return []
  for (;;) {
    const jobs = await Promise.all(state.followUps)
    if (jobs.length === state.followUps.length) return jobs
  }
}

/**
 * Waits for checkpoints that the handler did not await, since they must be written before the
 * settlement. It does not matter here whether they fail.
 */
export async function awaitCheckpoints({ lastSave }: RunState): Promise<void> {
  await lastSave?.catch(() => undefined)
}

/** The carry cannot be stored as JSON. `cause` says where the problem is. */
export class UnstorableCarryError extends TypeError {}

function carryText(carry: unknown): string {
  try {
    return encodeJson(carry)
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw asFinal(new UnstorableCarryError(`the carry cannot be stored: ${reason}`, { cause }))
  }
}
