import { checkOptions } from '../../core/names.ts'
import { InvalidOptionError, LeaseLostError } from '../../errors.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { callDeferred } from './deferred.ts'
import { asFinal, enqueueError } from '../final-errors.ts'
import { noteText, dueTimeOf, pausedValue } from './run.ts'
import type { Run } from './run.ts'
import { ONE_OF_BOTH, requestRestart, transact } from './run-endings.ts'
import type { RunState } from './run-state.ts'
import { stamped } from './stamped.ts'
import type { Stamped } from './stamped.ts'
import { callManyRequest, callRequest } from '../steps/calls.ts'
import { receiveRequest } from '../steps/receive.ts'
import { signalRequest, sleepRequest } from '../steps/sleeps-and-signals.ts'
import { stepRequest, transactionRequest } from '../steps/steps.ts'
import type { Abandonment } from '../steps/workflow-host.ts'
import { mustBeUnsettled } from '../transaction/self-settlement.ts'
import { onAbandoned } from './abandonment.ts'
import type { Abandonable } from './abandonment.ts'
import type { RunParts } from './run-parts.ts'
import { neverSettled, withoutCrash } from './run-values.ts'
import { askWorkflow, isAbandoned, mustEnqueueOutsideSteps } from './run-workflow.ts'
import type { MethodCall } from './run-workflow.ts'
import { inScope, scopeFor } from '../../core/run-scope.ts'

const DEFAULT_HISTORY = 100
const MOST_HISTORY = 10_000

/** Calls the handler with its `run`. */
export function callHandler(parts: RunParts, state: RunState, input: unknown): unknown {
  const { handled } = parts
  const run = new HandlerRun(parts, state)
  state.scope = scopeFor(handled.kind)
  if (state.scope === undefined) return handled.handler(input, run)
  return inScope(state.scope, handled.handler.bind(handled, input, run))
}

/**
 * Its methods are getters that return functions. So handlers may take them out of the run, as in
 * `async (input, { enqueue }) => …`, and functions that a handler does not use are never made.
 */
class HandlerRun implements Run, Stamped, Abandonable {
  readonly id: string
  readonly kind: string
  readonly queue: string
  readonly number: number
  readonly failures: number
  readonly #parts: RunParts
  readonly #state: RunState

  constructor(parts: RunParts, state: RunState) {
    const { row } = parts
    this.id = row.job_id
    this.kind = row.kind
    this.queue = row.queue
    this.number = row.run
    this.failures = row.failures
    this.#parts = parts
    this.#state = state
  }

  get [stamped](): string | null {
    return this.#parts.row.options
  }

  get signal(): AbortSignal {
    return this.#parts.stop.signal
  }

  get deadline(): Date | null {
    const { deadline } = this.#parts
    return deadline === null ? null : new Date(deadline)
  }

  get carry(): unknown {
    return this.#state.carry
  }

  set carry(value: unknown) {
    this.#state.carry = value
  }

  get history(): Run['history'] {
    return async (options = {}) => {
      const { limit = DEFAULT_HISTORY } = checkOptions('run.history()', options, ['limit'])
      if (isAbandoned(this.#state)) return neverSettled()
      return this.#beforeSuspension(this.#parts.services.history(this.id, checkedLimit(limit)))
    }
  }

  get note(): Run['note'] {
    return (text) => {
      const note = noteText(text)
      this.#parts.remarks = { ...this.#parts.remarks, note }
    }
  }

  get attach(): Run['attach'] {
    return (json) => {
      const attachment = this.#parts.services.storedValues.attachment(this.kind, json)
      this.#parts.remarks = { ...this.#parts.remarks, attachment }
    }
  }

  get checkpoint(): Run['checkpoint'] {
    return () => {
      if (isAbandoned(this.#state)) return neverSettled()
      mustBeUnsettled(this.#parts.settlement, 'checkpoint')
      const saving = withoutCrash(checkpoint(this.#parts, this.#state))
      this.#state.lastSave = saving
      return this.#beforeSuspension(saving)
    }
  }

  get progress(): Run['progress'] {
    return (done, total) => {
      this.#parts.services.progress(
        { id: this.id, run: this.number },
        {
          done: checkedCount('done', done),
          total: total === undefined ? null : checkedCount('total', total),
        },
      )
    }
  }

  get pause(): Run['pause'] {
    return (until) => {
      const { settlement } = this.#parts
      if (settlement.phase === 'open') throw new InvalidOptionError('pause', until, ONE_OF_BOTH)
      mustBeUnsettled(settlement, 'pause')
      this.#state.restart = undefined
      const paused = dueTimeOf(until)
      // Throws here if the carry cannot be stored, so that the handler can catch it.
      this.#state.changedCarry()
      this.#state.pausedUntil = paused
      return pausedValue()
    }
  }

  get restart(): Run['restart'] {
    return (input?: unknown, ...options: readonly unknown[]) => {
      if (options[0] !== undefined) {
        const rule = 'run.restart() takes only the input. For a delay, await run.sleep() before it.'
        throw asFinal(new InvalidOptionError('options', options[0], rule))
      }
      requestRestart(this.#parts, this.#state, input)
      return pausedValue()
    }
  }

  get enqueue(): Run['enqueue'] {
    return (kind: JobKind, input?: unknown, options: { readonly id?: unknown } = {}) => {
      const { settlement, services } = this.#parts
      if (isAbandoned(this.#state)) return neverSettled()
      mustBeUnsettled(settlement, 'enqueue')
      mustEnqueueOutsideSteps(this.#state)
      const prepared = async (): Promise<NewJob> => services.prepareJob(kind, input, options)
      const job = withoutCrash(
        prepared().catch((error: unknown) => {
          throw enqueueError(error)
        }),
      )
      this.#state.addFollowUp(job)
      return this.#beforeSuspension(withoutCrash(job.then(() => undefined)))
    }
  }

  get transaction(): Run['transaction'] {
    return (...given: readonly unknown[]) => {
      if (typeof given[0] === 'string') {
        return this.#ask('transaction', (workflow) => transactionRequest(workflow, given))
      }
      return isAbandoned(this.#state)
        ? neverSettled()
        : typedAsCalled(transact(this.#parts, this.#state, given))
    }
  }

  get step(): Run['step'] {
    return (...given: readonly unknown[]) =>
      this.#ask('step', (workflow) => stepRequest(workflow, given))
  }

  get defer(): Run['defer'] {
    return (fn) => {
      if (typeof fn !== 'function')
        throw new InvalidOptionError('fn', fn, 'pass a function to run.defer().')
      // A handler may go on after its run has ended.
      if (this.#parts.isDecided) void callDeferred(this.#parts, [fn])
      else (this.#state.deferred ??= []).push(fn)
    }
  }

  get sleep(): Run['sleep'] {
    return (...given) => this.#ask('sleep', (workflow) => sleepRequest(workflow, given))
  }

  get waitFor(): Run['waitFor'] {
    return (...given) => this.#ask('waitFor', (workflow) => signalRequest(workflow, given))
  }

  get receive(): Run['receive'] {
    return (...args: readonly unknown[]) =>
      this.#ask('receive', (workflow) => receiveRequest(workflow, args))
  }

  get call(): Run['call'] {
    return (kind, ...given) => this.#ask('call', (workflow) => callRequest(workflow, kind, given))
  }

  get callMany(): Run['callMany'] {
    return (kind, ...given) =>
      this.#ask('callMany', (workflow) => callManyRequest(workflow, kind, given))
  }

  [onAbandoned](listener: (why: Abandonment) => void): () => void {
    this.#state.onAbandoned = listener
    return () => {
      if (!isAbandoned(this.#state)) this.#state.onAbandoned = undefined
    }
  }

  #ask(method: string, request: MethodCall['request']): Promise<never> {
    return typedAsCalled(askWorkflow(this.#parts, this.#state, { method, request }))
  }

  /** A workflow is not suspended while its handler waits for this. */
  #beforeSuspension<T>(work: Promise<T>): Promise<T> {
    this.#state.workflow?.recorder.hold(work)
    return work
  }
}

/**
 * Writes the current carry, after all earlier checkpoints. Otherwise an earlier one could overwrite
 * it, because large carries use another connection and failed writes are repeated.
 */
async function checkpoint({ id, run, services }: RunParts, state: RunState): Promise<void> {
  const carry = state.carryText()
  await state.lastSave?.catch(() => undefined)
  if (carry === undefined || state.isSaved(carry)) return
  if (!(await services.saveCarry({ id, run }, carry))) throw new LeaseLostError(id, run)
  state.savedCarry(carry)
}

function checkedLimit(limit: unknown): number {
  if (typeof limit === 'number' && Number.isInteger(limit) && limit <= MOST_HISTORY) {
    return Math.max(0, limit)
  }
  throw new InvalidOptionError('limit', limit, `pass a whole number up to ${MOST_HISTORY}.`)
}

function checkedCount(option: string, value: unknown): number {
  if (typeof value === 'number' && Number.isFinite(value)) return value
  throw new InvalidOptionError(option, value, 'pass a finite number.')
}

/** Gives a result the type that the signature of its method promises. */
function typedAsCalled(value: Promise<unknown>): Promise<never> {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the types are those of the call
  return value as Promise<never>
}
