import { RATE_LIMITED_NOTE } from '../../core/contracts/stored-markers.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import { definitionOf } from '../../jobs/define/definition.ts'
import type { PendingCall, Recorder } from './recorder.ts'
import { isForgotten, PATCH_PREFIX, patchOf } from './step-log.ts'
import type { StepLog } from './step-log.ts'
import type { ReadStepRow, StepRow } from './step-statements.ts'

// The decision of `run.patched` is a hidden row of the log. So it has no position among the outcomes, a manual retry
// keeps it, and a restart deletes it (ADR 57).

/** A call of `run.patched`. */
export interface PatchCall {
  readonly patch: string
  readonly hasReadCarry: boolean
}

export const MAX_JOURNAL_ENTRIES = 100
const AFTER_CARRY =
  'the handler must call run.patched() before it reads run.carry, because steps that the carry skips look like steps after the patch. Move the call up, and keep its result in a variable.'

/** The patches that a run has requested. */
export class Patches {
  readonly #recorder: Recorder
  readonly #decisions = new Map<string, Promise<boolean>>()

  constructor(recorder: Recorder) {
    this.#recorder = recorder
  }

  /** Other outcomes wait for the decision, so that its write cannot change the winner of a race. */
  async resolve(step: PendingCall, call: PatchCall): Promise<void> {
    const slot = this.#recorder.queue.reserve(0)
    const decision = this.#decisions.get(step.name) ?? this.#decide(call)
    this.#decisions.set(step.name, decision)
    const isPatched = await decision
    this.#recorder.host.services.replay?.onPatch(step.name, isPatched)
    slot(() => step.resolve(isPatched))
  }

  async #decide({ patch, hasReadCarry }: PatchCall): Promise<boolean> {
    const { host, log } = this.#recorder
    const recorded = log.usePatch(patch)
    if (recorded !== undefined) return recorded.value === 'true'
    // Also in the first run, where the result is known, so that any test of the handler shows the error.
    if (hasReadCarry && definitionOf(host.handled.kind).carry !== null)
      throw new InvalidOptionError('name', patch, AFTER_CARRY)
    const row = log.start({ name: PATCH_PREFIX + patch, type: 'step' }, host.services.clock.now())
    const isPatched =
      host.services.patches?.get(patch) ?? (host.run === 1 || !(await this.#hasPassed(patch)))
    if (this.#recorder.isOver) return isPatched
    // With `failures`, the row does not keep a job without steps from merging.
    await this.#recorder.save({ ...row, start_order: 0, failures: 0, value: String(isPatched) })
    if (!isPatched)
      host.appendLog(`The patch "${patch}" is false: the job had already passed that point.`)
    else if (!this.#recorder.isPastLog && log.lostRunsOf(undefined).length > 0)
      host.appendLog(
        `The patch "${patch}" is true, but a run was lost that may have passed that point.`,
      )
    return isPatched
  }

  /**
   * Whether a record shows that an earlier run continued after the point that the handler has now reached. A lost run
   * is no evidence: it may have ended just before the patch.
   */
  async #hasPassed(patch: string): Promise<boolean> {
    // Lets the other patches of a `Promise.all` request their rows.
    await Promise.resolve()
    const { log, position } = this.#recorder
    const unused = log.unusedRows()
    const ahead = unused.filter((row) => !isForgotten(row))
    // Other unused rows are those of removed steps.
    if (position === 'after-log') return ahead.some(isOpenWait)
    if (position === 'after-new-step') return ahead.length > 0
    if (unused.length > 0) return true
    if (!(await this.#hasEnqueuedLater())) return this.#wasSuspendedLater(patch)
    // A follow-up in a branch that pauses before the patch leaves the same record.
    this.#warn(patch, 'is false, because this run has not reached a written follow-up')
    return true
  }

  /** Whether a pause has written the follow-ups that this run has enqueued since its last step, and further ones. */
  async #hasEnqueuedLater(): Promise<boolean> {
    const { host, log } = this.#recorder
    if (!log.hasFollowUps) return false
    const { lastUsed } = log
    const all = await host.services.steps.writtenFollowUps(host)
    const written = all.filter(({ step }) => step === lastUsed)
    const reached = host.followUps().filter(({ step }) => step === lastUsed)
    // Inputs may be random, so unnamed calls are only counted.
    const keys = new Set(written.map(({ name, kind }) => name ?? kind))
    return (
      written.length > reached.length &&
      reached.every(({ name, kind }) => keys.has(name ?? kind.name))
    )
  }

  /**
   * A run is suspended only after the handler has received every outcome. Its wait may have been requested before the
   * patch, or deleted by a manual retry, so only the journal shows that.
   */
  async #wasSuspendedLater(patch: string): Promise<boolean> {
    const { host, log, replayedRun } = this.#recorder
    const since = Math.max(log.firstRun, replayedRun)
    const entries = await host.services.history(host.id, MAX_JOURNAL_ENTRIES)
    const pause = entries.findIndex(
      (entry) =>
        entry.outcome === 'paused' &&
        entry.run >= since &&
        entry.note?.startsWith(RATE_LIMITED_NOTE) !== true,
    )
    if (pause < 0) return false
    const wasRetried = entries.slice(pause).some(({ outcome }) => outcome === 'redriven')
    if (wasRetried || log.rows.some(isOpenWait)) return true
    this.#warn(patch, 'is true, but nothing records whether the job paused before or after it')
    return false
  }

  #warn(patch: string, result: string): void {
    const { id, handled, services } = this.#recorder.host
    const kind = handled.kind.name
    const message = `in a job of kind "${kind}", the patch ${describeValue(patch)} ${result}.`
    services.warn(message, { code: 'ambiguous-patch', kind, id })
  }
}

/** To be called when the handler has requested all that it will. */
export function warnOfUnknownPatch({ host, log }: Recorder): void {
  const patch = log.hasPatches ? skippedPatch(log, (row) => !isForgotten(row)) : undefined
  if (patch === undefined) return
  host.services.warn(
    `a job of kind "${host.handled.kind.name}" has taken the patch ${describeValue(patch)}, but this handler lacks it and has skipped its steps.`,
    { code: 'unknown-patch', kind: host.handled.kind.name, id: host.id },
  )
}

/** A true patch that the handler has not requested, followed by a row that it has not requested either. */
export function skippedPatch(
  log: StepLog,
  test: (row: ReadStepRow) => boolean,
): string | undefined {
  const unused = log.unusedRows()
  const lastStart = Math.max(...unused.filter(test).map((row) => row.started_at))
  const unknown = unused.find(
    (row) => patchOf(row) !== undefined && row.value === 'true' && row.started_at <= lastStart,
  )
  return unknown && patchOf(unknown)
}

function isOpenWait({ type, outcome }: StepRow): boolean {
  return outcome === 'waiting' && type !== 'step'
}
