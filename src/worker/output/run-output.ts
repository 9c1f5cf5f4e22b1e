import type { MistakeCode } from '../../core/mistakes.ts'
import { AsyncLocalStorage } from 'node:async_hooks'
import { currentRuns } from '../../core/run-scope.ts'
import type { ScopedHandler } from '../../core/run-scope.ts'
import type { Schema } from '../../core/schema.ts'
import { byteLength } from '../../core/text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { CancelledError, LeaseLostError, PayloadTooLargeError } from '../../errors.ts'
import type { Progress } from '../../jobs/job.ts'
import { MAX_OUTPUT_BYTES } from '../../jobs/output/entries.ts'
import { decodeProgress } from '../../jobs/output/follow.ts'
import { asFinal } from '../final-errors.ts'
import { hash } from '../follow-ups/call-identity.ts'
import type { JobUpdate } from '../settle/settle-statements.ts'
import type { StepOwner, StepStore } from '../steps/step-store.ts'
import { encodeValue } from '../steps/step-values.ts'
import type { WorkflowServices } from '../steps/workflow-host.ts'
import type { Workflow } from '../steps/workflow.ts'
import { CarryVersions } from './carry-versions.ts'
import type { CarrySource, CarryVersion } from './carry-versions.ts'
import { HandlerChunks } from './handler-chunks.ts'
import { countOutcomes, planResume, resetsOfReplaced } from './marks.ts'
import { OutputBuffer } from './output-buffer.ts'
import type { Segment } from './output-buffer.ts'
import type { OutputHistory } from './output-statements.ts'
import type { OutputStore } from './output-store.ts'
import { ReplayFilter } from './replay-filter.ts'
import { ReplayedProgress } from './replayed-progress.ts'

// A run buffers its chunks, and one statement writes the buffers of all runs. All readers of a client also share one
// statement (`jobs/output/output-poller.ts`).

export interface RunOutputOptions {
  readonly run: StepOwner & {
    readonly kind: string
    readonly handled: ScopedHandler
    readonly abortReason: Error | undefined
    readonly settlement: { readonly phase: string }
    readonly services: Pick<
      WorkflowServices,
      'clock' | 'maxPayload' | 'warn' | 'refuseUnlessAllowed'
    > & {
      readonly progress: (
        run: { readonly id: string; readonly run: number },
        progress: Progress,
      ) => void
    }
  }
  readonly state: CarrySource & {
    readonly workflow: Workflow | undefined
    carryText(): string | undefined
  }
  readonly hasInitialCarry: () => boolean
  readonly schema: Schema
  readonly store: OutputStore
  /** Undefined: nothing can have been written to this output. */
  readonly history: OutputHistory | undefined
}

interface Attempt {
  readonly step: string
  readonly isAtMostOnce: boolean
  readonly segment: Segment
  phase: 'running' | 'returned' | 'failed'
}

// A storage slows down promises only from its first use on, so workers without output pay nothing for it.
const currentAttempt = new AsyncLocalStorage<Attempt>()

/** The output of one run. Whatever lets a later run skip work is recorded only after the chunks of that work. */
export class RunOutput {
  /** The handler has read or assigned `run.carry`. Until then its chunks cannot depend on it. */
  hasUsedCarry = false
  readonly #options: Omit<RunOutputOptions, 'history'>
  readonly #buffer: OutputBuffer
  readonly #chunks: HandlerChunks
  readonly #carries: CarryVersions
  readonly #filter: ReplayFilter | undefined
  readonly #replayedProgress: ReplayedProgress | undefined
  readonly #hasParent: boolean
  readonly #attempts = new WeakSet<Attempt>()
  /** By the name of the step. */
  readonly #lastAttempts = new Map<string, Attempt>()
  #runningAttempts = 0
  #phase: 'open' | 'returned' | 'interrupted' = 'open'

  constructor({ history, ...options }: RunOutputOptions) {
    const { run, store, hasInitialCarry } = options
    this.#options = options
    this.#hasParent = typeof history?.parent === 'string'
    this.#buffer = new OutputBuffer(run, history, store.schedule)
    this.#carries = new CarryVersions(options.state, () => this.#carryText())
    const carry = this.#carryText()
    const plan =
      history && planResume(history, { run: run.run, carry: carry && hash(carry), hasInitialCarry })
    for (const mark of plan?.marks ?? []) this.#buffer.mark(mark)
    if (plan !== undefined && plan.replayed.length > 0)
      this.#filter = new ReplayFilter(plan.replayed)
    if (history !== undefined && history.progress !== null) {
      this.#replayedProgress = new ReplayedProgress({
        stored: decodeProgress(history.progress),
        outcomes: countOutcomes(history),
        clock: run.services.clock,
        send: (progress) => this.#sendProgress(progress),
      })
    }
    this.#chunks = new HandlerChunks(this.#buffer, this.#filter, () =>
      this.#warn(
        'replay-emits-other-chunks',
        'was skipped, because an earlier run had stored a different one in its place',
      ),
    )
  }

  /** Returns how many chunks outside of steps the checkpoint covers. */
  onCheckpointRequested(): number {
    this.#chunks.appendUndecided()
    return this.#chunks.length
  }

  /** `run.emit`, which finds its step through the async context. */
  emit(chunk: unknown): void {
    const attempt = this.#callingAttempt()
    if (this.#phase === 'open') this.#checkContext(attempt)
    this.#emit(attempt, chunk)
  }

  /** A shared limiter calls a task in the async context of an earlier one. */
  #checkContext(attempt: Attempt | undefined): void {
    if (attempt?.phase === 'failed')
      return this.#warn(
        'emit-in-wrong-context',
        'was dropped, because its async context is that of a failed attempt',
      )
    if (attempt?.phase === 'running' || this.#runningAttempts === 0) return
    if (attempt !== undefined || !currentRuns().some(({ job }) => job === this.#options.run.id))
      this.#warn(
        'emit-in-wrong-context',
        'may belong to a running step, but lacks its async context',
      )
  }

  /** A late call does not throw: it often comes from a callback, where that would end the process. */
  #emit(attempt: Attempt | undefined, chunk: unknown): void {
    const { run, state } = this.#options
    if (attempt?.phase === 'failed' || this.#phase === 'interrupted') return
    if (attempt === undefined && state.workflow?.ignoresCaller() === true) return
    if (this.#phase === 'returned' || run.settlement.phase === 'settled') {
      this.#warn('emit-after-run', 'was not stored, because its run had ended')
      return
    }
    const { maxPayload } = run.services
    const text = this.#encode(chunk)
    const bytes = byteLength(text)
    if (bytes > maxPayload)
      throw asFinal(new PayloadTooLargeError('a chunk of run.emit()', bytes, maxPayload))
    const isAccepted =
      attempt === undefined
        ? this.#chunks.append(text, bytes, {
            after: state.workflow?.recorder.log.lastUsed,
            dependsOn: state.workflow?.recorder.latestReceived?.name,
            carry: this.#carryOfChunk(),
            hasUsedCarry: this.hasUsedCarry,
          })
        : this.#buffer.append(attempt.segment, text, bytes)
    if (!isAccepted)
      this.#warn(
        'output-too-large',
        `was not stored, because the output has reached ${MAX_OUTPUT_BYTES} bytes`,
      )
  }

  #carryOfChunk(): CarryVersion {
    const version = this.#carries.current()
    // A workflow needs each hash at its next step. Computing them all then would block the event loop.
    if (this.#options.state.workflow !== undefined) version.hash()
    return version
  }

  #encode(chunk: unknown): string {
    const { schema, run } = this.#options
    try {
      return encodeValue(schema, chunk, {
        warn: run.services.warn,
        part: 'a chunk',
        name: run.kind,
      })
    } catch (error) {
      // A retry would repeat the work behind the chunk, and fail in the same way.
      throw error instanceof Error ? asFinal(error) : error
    }
  }

  report(progress: Progress): void {
    if (this.#replayedProgress === undefined) this.#sendProgress(progress)
    else this.#replayedProgress.report(progress, this.#callingAttempt() !== undefined)
  }

  #sendProgress(progress: Progress): void {
    const { run } = this.#options
    run.services.progress(run, progress)
    if (this.#phase === 'open') this.#buffer.report(progress)
  }

  /** To be called for each workflow method. */
  onStepRequested(step: string): void {
    this.#chunks.keep(step, () => this.#carryText())
  }

  onOutcome(run: number): void {
    if (run < this.#options.run.run) this.#replayedProgress?.onRecordedOutcome()
    else this.#replayedProgress?.end()
    this.#filter?.onOutcome(this.#options.state.workflow?.recorder.log.lastUsed, run)
  }

  /** Calls the function of a step. `step` is the name of its row. */
  async runAttempt<T>(
    step: string,
    call: (emit: (chunk: unknown) => void) => Promise<T>,
    isAtMostOnce: boolean,
  ): Promise<T> {
    this.#discard(this.#lastAttempts.get(step))
    const segment = this.#buffer.createSegment(step)
    const attempt: Attempt = { step, isAtMostOnce, segment, phase: 'running' }
    this.#attempts.add(attempt)
    this.#lastAttempts.set(step, attempt)
    this.#runningAttempts += 1
    try {
      const result = await currentAttempt.run(attempt, call, (chunk) => this.#emit(attempt, chunk))
      if (attempt.phase === 'running') attempt.phase = 'returned'
      return result
    } catch (error) {
      this.#discard(attempt)
      throw error
    } finally {
      this.#runningAttempts -= 1
    }
  }

  /** To be called after the run has detached children. If it fails before, the next run discards their chunks. */
  async discardReplacedChildren(): Promise<void> {
    const { run, store } = this.#options
    this.#assertStored(await store.flush(this.#buffer))
    const history = await store.load(run, this.#hasParent)
    if (history === undefined) throw new Error('the output of replaced children could not be read')
    if (this.#phase === 'open')
      for (const mark of resetsOfReplaced(history)) this.#buffer.mark(mark)
  }

  /** A store that writes the output before each step, and before it starts a child. */
  wrapSteps(steps: StepStore): StepStore {
    const { store } = this.#options
    return {
      ...steps,
      save: async (run, row, deadline) => {
        const attempt = this.#lastAttempts.get(row.name)
        const isSaved = (await store.flush(this.#buffer)) && (await steps.save(run, row, deadline))
        // The function may have returned, and its commit or the check of its result has failed.
        if (isSaved && row.outcome !== 'completed') this.#discard(attempt)
        return isSaved
      },
      saveOn: async (runner, ...rest) =>
        (await store.flushIn(runner, this.#buffer)) && steps.saveOn(runner, ...rest),
      call: async (...args) => (await store.flush(this.#buffer)) && steps.call(...args),
    }
  }

  /** `length`: the result of `onCheckpointRequested`. Throws `LeaseLostError`, or a refusal. */
  async beforeCheckpoint(carry: string, length: number): Promise<void> {
    const attempt = this.#callingAttempt()
    if (attempt?.phase === 'running' && attempt.segment.length > 0 && !attempt.isAtMostOnce) {
      const { services, handled } = this.#options.run
      const detail =
        'this step has emitted chunks, and now saves a checkpoint. Its next attempt would discard those chunks, but skip their work.'
      services.refuseUnlessAllowed(
        { code: 'checkpoint-in-emitting-step', option: 'name', value: attempt.step, detail },
        handled,
      )
    }
    if (this.#phase === 'open') {
      if (this.#options.state.workflow !== undefined) this.#chunks.listForReplay()
      this.#chunks.save(carry, length)
    }
    this.#assertStored(await this.#options.store.flush(this.#buffer))
  }

  /** To be called before this transaction completes the job. Throws `LeaseLostError`. */
  async beforeCommit(transaction: Runner): Promise<void> {
    this.#replayedProgress?.end()
    this.#chunks.appendUndecided()
    this.#assertStored(await this.#options.store.flushIn(transaction, this.#buffer))
  }

  /**
   * Ends the output of the run. `isPause`: the handler has called `run.pause`. False: chunks are missing, so the update
   * must not be written.
   */
  close(update: JobUpdate | undefined, isPause: boolean): Promise<boolean> {
    this.#replayedProgress?.end()
    if (update !== undefined && isSuspension(update)) this.onStepRequested('')
    this.#chunks.appendUndecided()
    if (update === undefined) this.#buffer.abandon()
    else if (this.#hasParent || update.outcome !== 'dead') this.#markEnd(update, isPause)
    const isCompleted =
      update?.outcome === 'completed' || this.#options.run.settlement.phase === 'settled'
    this.#phase = isCompleted || isPause ? 'returned' : 'interrupted'
    return this.#options.store.flush(this.#buffer)
  }

  #markEnd(update: JobUpdate, isPause: boolean): void {
    const { outcome, carry, restart } = update
    const chunks = this.#chunks
    // Such as the loser of a race, which is never recorded.
    for (const attempt of this.#lastAttempts.values())
      if (attempt.phase === 'running') this.#discard(attempt)
    if (outcome === 'completed' || isSuspension(update)) return
    if (restart !== undefined) return this.#buffer.mark({ type: 'restart' })
    if (this.#options.state.workflow !== undefined) chunks.listForReplay()
    if (outcome === 'paused' && isPause) {
      chunks.pause()
      if (carry !== undefined) chunks.save(carry, chunks.length)
    } else {
      if (carry !== undefined) chunks.saveAfterFailure(carry)
      if (!this.#isCancelled) chunks.discardUncovered()
    }
  }

  /** A person who stops a job still sees what it has written. If it is retried, the next run discards that. */
  get #isCancelled(): boolean {
    return this.#options.run.abortReason instanceof CancelledError
  }

  #discard(attempt: Attempt | undefined): void {
    if (attempt === undefined || attempt.phase === 'failed') return
    attempt.phase = 'failed'
    const { id, length } = attempt.segment
    if (length > 0 && this.#phase === 'open' && !this.#isCancelled)
      this.#buffer.mark({ type: 'reset', segment: id, count: 0 })
  }

  #callingAttempt(): Attempt | undefined {
    const current = currentAttempt.getStore()
    return current !== undefined && this.#attempts.has(current) ? current : undefined
  }

  #carryText(): string | undefined {
    try {
      return this.#options.state.carryText()
    } catch {
      // The carry has to be JSON only when it is saved.
      return undefined
    }
  }

  #assertStored(isStored: boolean): void {
    if (!isStored) throw new LeaseLostError(this.#options.run.id, this.#options.run.run)
  }

  #warn(code: MistakeCode, problem: string): void {
    const { id, kind, services } = this.#options.run
    services.warn(`a chunk of kind "${kind}" ${problem}.`, { code, kind, id })
  }
}

function isSuspension({ outcome, reason, restart }: JobUpdate): boolean {
  return outcome === 'paused' && reason !== 'pause' && restart === undefined
}
