import { closeSync, openSync, fstatSync, readFileSync, writeSync } from 'node:fs'
import { until } from '../../support/until.ts'
import type { Chunk } from './kinds.ts'

/** What a handler observed during a run. */
export type RunFact =
  | {
      readonly what: 'started'
      readonly key: string
      readonly revisions: readonly number[]
      readonly inputId?: string | undefined
      /** The position in its carry. */
      readonly item: number
      readonly batch?: string | undefined
    }
  | {
      readonly what: 'working' | 'worked' | 'step-recorded' | 'checkpointed'
      readonly item: number
    }
  | {
      readonly what: 'options'
      readonly queue?: string | undefined
      readonly group?: string | undefined
      /** Those of its job before this run. */
      readonly failures?: number | undefined
      readonly failureLimit?: number | undefined
      readonly hasTimeout: boolean
    }
  | { readonly what: 'followed-up'; readonly label: string }
  /** The handler ends its run on purpose, with this position in its carry. */
  | { readonly what: 'failing' | 'giving-up' | 'limited' | 'pausing'; readonly item: number }
  /** The names of what the circuit breaker threw, for each request. */
  | { readonly what: 'provider-down'; readonly item: number; readonly errors: readonly string[] }
  /** A `receive` has found nothing after these notes, so the handler is about to return. */
  | { readonly what: 'ending'; readonly notes: readonly number[] }
  | { readonly what: 'gathered'; readonly values: readonly string[] }
  | { readonly what: 'threw' | 'aborted'; readonly error: string; readonly message?: string }
  | { readonly what: 'locked' | 'unlocking'; readonly token: number }
  | { readonly what: 'locking' | 'waiting' | 'waited' | 'caught' | 'returned' | 'abandoned' }
  | { readonly what: 'patched'; readonly value: boolean }
  | { readonly what: 'unpatched' | 'step-failed' | 'restarting' | 'refusing' }
  /** The shutdown of its worker began after `since`. */
  | { readonly what: 'stopping'; readonly since: number }
  /** `hasLock`: the run has taken its lock, and the lock's signal has not aborted. */
  | { readonly what: 'tx-requested' | 'tx-began'; readonly hasLock?: boolean }
  | { readonly what: 'tx-ending' }
  /** The call itself threw, and not the function that it was given. */
  | { readonly what: 'rejected'; readonly call: 'checkpoint' | 'withLock' }
  /** It is ready for the event, the event can hit it now, and the handler has continued after it. */
  | { readonly what: 'ready' | 'exposed' | 'survived' }

/** What the application did from outside, and what the API returned. */
export type OperatorFact =
  | {
      readonly what: 'enqueued' | 'rolled-back'
      readonly job: string
      readonly key: string
      readonly revision: number
      readonly outcome: string
      /** When the call began. */
      readonly since: number
    }
  | {
      readonly what: 'enqueued-invalid'
      readonly job: string
      readonly key: string
      readonly since: number
    }
  /** The job waits for something that the invalid job holds. */
  | { readonly what: 'blocked'; readonly job: string; readonly holds: 'slot' | 'key' }
  | { readonly what: 'cancelling' | 'cancelled' | 'retrying' | 'skipping'; readonly job: string }
  /** The operator has seen that the job is refused. */
  | { readonly what: 'refused'; readonly job: string }
  | { readonly what: 'continuing' | 'proceed' | 'held' | 'event-over' | 'drained' }
  /** Side work has finished a wait, so its wave has not stalled. */
  | { readonly what: 'progressed' }
  /** The new release has replaced the old one. */
  | { readonly what: 'deployed' }
  | { readonly what: 'process-hit'; readonly target: string }
  | {
      readonly what: 'signalled'
      readonly job: string
      readonly note: number
      readonly applied: number
    }
  | {
      readonly what: 'child-started'
      readonly group: string | null
      readonly isMistake?: boolean | undefined
    }
  | { readonly what: 'child-ending'; readonly parent: string; readonly index: number }
  | { readonly what: 'children-retried'; readonly skipped: number }
  | {
      readonly what: 'schedule-ended'
      readonly maxJobs: number | null
      readonly endAt: number | null
      readonly times: readonly number[]
    }
  | { readonly what: 'fired'; readonly startAt: number; readonly times: readonly number[] }
  | { readonly what: 'consumed'; readonly published: number; readonly events: readonly number[] }
  | { readonly what: 'delivered'; readonly messages: readonly number[] }
  | { readonly what: 'booked'; readonly actual: string; readonly expected: string }
  | { readonly what: 'claimed'; readonly jobs: number }
  | { readonly what: 'member-changed'; readonly change: string; readonly state: string }
  | { readonly what: 'imported'; readonly locks: number }
  | { readonly what: 'unrecorded'; readonly jobs: number; readonly concurrency: number }
  | { readonly what: 'producer-lost'; readonly signal: string; readonly hasStarted: boolean }
  | {
      readonly what: 'read'
      readonly job: string
      readonly state: string
      readonly chunks: readonly Chunk[]
    }
  | {
      readonly what: 'revised'
      readonly subject: string
      readonly actual: string
      readonly expected: string
    }
  | { readonly what: 'erased'; readonly left: number }
  | { readonly what: 'in-doubt'; readonly hasCommitted: boolean }
  | { readonly what: 'receipt-missing'; readonly job: string; readonly revision: number }
  | { readonly what: 'call-failed'; readonly call: 'claim' | 'consume'; readonly error: string }
  | { readonly what: 'probe-sent'; readonly job: string }
  | { readonly what: 'probe-started'; readonly job: string; readonly number: number }
  | { readonly what: 'lagged'; readonly since: number }

export type FactData = OperatorFact | (RunFact & { readonly job: string; readonly run: number })

export type Fact = FactData & {
  /** The position in the log. If one fact caused another, it has the lower position. */
  readonly position: number
  /** The machine's monotonic clock, in milliseconds. */
  readonly at: number
  readonly process: string
  readonly trial: string
}

/**
 * One file that all processes append to, synchronously. Its order is therefore causal however slow
 * a process is, and survives SIGKILL. Processes also wait for each other's facts.
 */
export interface SharedLog extends Disposable {
  all(): readonly Fact[]
  of(trial: string): TrialLog
}

export interface TrialLog {
  emit(fact: FactData): void
  facts(): readonly Fact[]
  has(what: Fact['what']): boolean
  waitFor(what: Fact['what']): Promise<unknown>
}

export function now(): number {
  return Number(process.hrtime.bigint() / 1_000_000n)
}

export function only<What extends Fact['what']>(
  facts: readonly Fact[],
  ...whats: readonly What[]
): readonly (Fact & { readonly what: What })[] {
  return facts.filter((fact): fact is Fact & { what: What } =>
    whats.some((what) => what === fact.what),
  )
}

export function createSharedLog(path: string, process: string): SharedLog {
  const [writer, reader] = [openSync(path, 'a'), openSync(path, 'r')]
  const facts: Fact[] = []
  const byTrial = new Map<string, Fact[]>()
  let partial = ''
  let knownSize = 0
  let isClosed = false

  function all(): readonly Fact[] {
    const size = isClosed ? knownSize : fstatSync(reader).size
    if (size === knownSize) return facts
    knownSize = size
    const lines = (partial + readFileSync(reader, 'utf8')).split('\n')
    partial = lines.pop() ?? ''
    for (const line of lines) {
      // SIGKILL can cut a write short at a page boundary. The next fact then shares its line.
      const json = line.slice(line.lastIndexOf('{"trial"'))
      const fact: Fact = { ...JSON.parse(json), position: facts.length }
      facts.push(fact)
      byTrial.set(fact.trial, [...(byTrial.get(fact.trial) ?? []), fact])
    }
    return facts
  }

  function of(trial: string): TrialLog {
    const log: TrialLog = {
      emit(fact) {
        if (isClosed) return
        writeSync(writer, `${JSON.stringify({ trial, process, at: now(), ...fact })}\n`)
      },
      facts() {
        all()
        return byTrial.get(trial) ?? []
      },
      has: (what) => log.facts().some((fact) => fact.what === what),
      waitFor: (what) => until(() => log.has(what), { ms: Infinity, every: 40 }),
    }
    return log
  }

  return {
    all,
    of,
    [Symbol.dispose]() {
      isClosed = true
      closeSync(writer)
      closeSync(reader)
    },
  }
}
