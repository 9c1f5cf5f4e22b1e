import { toPlainArrayLiteral } from '../../../core/array-literal.ts'
import { checkOptions } from '../../../core/options.ts'
import type { Clock } from '../../../core/time/clock.ts'
import { pauseBriefly } from '../../../core/async/closed.ts'
import { checkDuration } from '../../../core/time/duration.ts'
import type { DurationInput } from '../../../core/time/duration.ts'
import { isId } from '../../../core/id.ts'
import { runDetached } from '../../../core/async/run-detached.ts'
import { anySignal, onAbort, untilAborted } from '../../../core/async/signals.ts'
import { createSleeper, wait } from '../../../core/async/wait.ts'
import type { Warn } from '../../../core/warn.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { isOutageOrClientError } from '../../../database/connections/with-retries.ts'
import { withTimeout } from '../../../database/drivers/deadline.ts'
import type { Notifier } from '../../../database/notifier/notifier.ts'
import {
  InvalidOptionError,
  UnknownJobError,
  WaitTimeoutError,
  ClosedError,
  describeValue,
} from '../../../errors.ts'
import { announceWaits, endedJobs, awaitedSteps } from './wait-statements.ts'
import type { FinishedJob, JobRecord } from '../../define/kind.ts'
import { PENDING_COMMIT_DELAY_MS } from '../../../database/citus/barrier.ts'
import type { CommitBarrier } from '../../../database/citus/barrier.ts'
import { MAX_SHOWN_STEPS } from './wait-errors.ts'
import type { AwaitedStepRow } from './wait-statements.ts'
import { reportOutage } from '../../../database/connections/outage-log.ts'

/** Options for `mill.jobs.wait`. */
export interface WaitOptions {
  /** How long to wait before rejecting with `WaitTimeoutError`. Default: no limit. */
  timeout?: DurationInput | undefined
  /** Aborts the wait and rejects with its reason. The job continues. */
  signal?: AbortSignal | undefined
}

export interface WaitContext {
  readonly clock: Clock
  readonly watcher: EndWatcher
  /** Reads the job's record. */
  readonly get: (id: string) => Promise<JobRecord | null>
}

/** Waits until a job has ended, and returns its record. */
export async function waitForEnd(
  id: unknown,
  options: WaitOptions,
  context: WaitContext,
): Promise<FinishedJob> {
  checkOptions('wait()', options, ['timeout', 'signal'])
  async function read(checkedId: string): Promise<FinishedJob | undefined> {
    const job = await context.get(checkedId)
    if (job === null) throw new UnknownJobError(checkedId)
    return hasEnded(job) ? job : undefined
  }
  return waitUntil({ id, read }, options, context)
}

interface Wait<T> {
  readonly id: unknown
  /** Default: the wait is for the end of the job. */
  readonly step?: AwaitedStep
  /** Resolves to undefined while there is no result yet. */
  readonly read: (id: string) => Promise<T | undefined>
}

// A read may be blocked by a lock, or by a commit that is still prepared.
const LAST_READ_TIMEOUT_MS = 3_000

/** Reads at the start, whenever the watcher reports an end, and once more on timeout. */
export async function waitUntil<T>(
  { id, step, read }: Wait<T>,
  options: WaitOptions,
  { clock, watcher }: Omit<WaitContext, 'get'>,
): Promise<T> {
  if (options.signal?.aborted === true) await pauseBriefly()
  if (!isId(id)) throw new InvalidOptionError('id', id, 'pass the id that enqueue() returned')
  const timeoutMs = options.timeout === undefined ? null : checkDuration('timeout', options.timeout)
  const timeout = new AbortController()
  const cancelTimeout =
    timeoutMs === null ? undefined : clock.after(timeoutMs, () => timeout.abort())
  const { signal } = options
  using abortOrTimeout = anySignal([timeout.signal, signal])
  const createTimeoutError = (): Error => timeoutError(id, timeoutMs ?? 0, step)
  try {
    for (;;) {
      signal?.throwIfAborted()
      const reading = read(id)
      let found = await untilAborted(reading, [abortOrTimeout])
      if (found === undefined && abortOrTimeout.aborted) {
        signal?.throwIfAborted()
        found = await withTimeout(LAST_READ_TIMEOUT_MS, reading, createTimeoutError)
      }
      if (found !== undefined && (await watcher.isVisible(id))) return found
      if (timeout.signal.aborted) throw createTimeoutError()
      if (found === undefined) await watcher.untilEnded(id, abortOrTimeout, step)
      else await wait(clock, PENDING_COMMIT_DELAY_MS, abortOrTimeout)
    }
  } finally {
    cancelTimeout?.()
  }
}

function timeoutError(id: string, ms: number, step: AwaitedStep | undefined): WaitTimeoutError {
  if (step === undefined) return new WaitTimeoutError(id, ms)
  const text = `the step ${describeValue(step.name)} of job ${id} had no result after ${ms} ms; the job continues. Wait again, pass a longer \`timeout\`, or see why with jobs.steps() and jobs.explain().`
  return new WaitTimeoutError(id, ms, text)
}

function hasEnded(job: JobRecord): job is FinishedJob {
  return job.state !== 'pending' && job.state !== 'running'
}

/**
 * Finds out when jobs end, for all callers of one client. The client announces the job that it waits for;
 * workers remember that (`worker/settle/end-notices.ts`) and send a notification when they have settled it. So a
 * job that no client waits for costs nothing. Without a notification (after a cancel, a recovery or an expiry, or
 * if the worker missed the announcement) the client finds the end by polling: after 20 ms, then less and less
 * often, finally once a second. Each wait has its own interval, and one statement checks all that are due.
 *
 * Recording a step sends no notification, so that it costs nothing extra. While a caller waits for a step, the
 * client therefore polls more often, with one more statement for all such steps.
 */
export interface EndWatcher {
  /**
   * Resolves when the job or its `step` has ended, or `signal` aborts. Rejects when the client closes or the query
   * fails permanently.
   */
  untilEnded(id: string, signal: AbortSignal, step?: AwaitedStep): Promise<void>
  /** Whether the job's transactions have committed on all nodes. */
  isVisible(id: string): Promise<boolean>
  close(): void
}

export interface EndWatcherOptions {
  readonly clock: Clock
  readonly barrier: CommitBarrier
  readonly runner: () => Runner
  readonly notifier: () => Notifier
  readonly hintUntil: () => string
  readonly warn: Warn
}

interface Waiter {
  readonly id: string
  readonly step?: AwaitedStep | undefined
  readonly resolve: () => void
  readonly reject: (error: unknown) => void
  /** The pause after its last check. Zero: it was never checked. */
  intervalMs: number
  /** When it is to be checked, in elapsed time. */
  dueAt: number
}

const POLL_FAILED = 'jobs.wait() could not check its jobs. Millrace tries again.'
const MIN_POLL_INTERVAL_MS = 20
const MAX_POLL_INTERVAL_MS = 1_000
// With this backoff factor, polling adds about 10% to the time that the caller waits.
const STEP_POLL_FACTOR = 1.1
const MAX_STEP_POLL_INTERVAL_MS = 250
// Each poll checks up to this many waits, due or not. If it did so with any number, they would cost their square.
const MAX_ALWAYS_CHECKED = 20

export function createEndWatcher(options: EndWatcherOptions): EndWatcher {
  const { clock, runner } = options
  const waiters = new Set<Waiter>()
  const byId = new Map<string, Set<Waiter>>()
  const sleeper = createSleeper(clock)
  let unsubscribe: (() => void) | undefined
  let isPolling = false
  let isClosed = false
  let unannounced: string[] = []

  /** Polls while there are jobs to wait for. */
  async function poll(): Promise<void> {
    isPolling = true
    while (waiters.size > 0) {
      try {
        await pollOnce()
      } catch (error) {
        if (!isOutageOrClientError(error)) rejectAll(error)
        else if (!reportOutage(error)) options.warn(POLL_FAILED, { error: String(error) })
      }
      const next = waiters.values().reduce((min, { dueAt }) => Math.min(min, dueAt), Infinity)
      if (waiters.size > 0)
        await sleeper.sleep(Math.max(MIN_POLL_INTERVAL_MS, next - clock.elapsed()))
    }
    isPolling = false
  }

  /** Includes waits whose interval is half over, so that those that began at different times come to share their polls. */
  function takeDue(): readonly Waiter[] {
    const now = clock.elapsed()
    const due = [...waiters].filter(({ dueAt, intervalMs }) => dueAt - now <= intervalMs / 2)
    for (const waiter of due) {
      waiter.intervalMs = nextInterval(waiter)
      waiter.dueAt = now + waiter.intervalMs
    }
    // The clock of a test stands still, so a wait would never become due.
    return waiters.size <= MAX_ALWAYS_CHECKED || clock.isTestKit === true ? [...waiters] : due
  }

  // Announce before checking, so that a job that ends after the check is already announced.
  async function pollOnce(): Promise<void> {
    const due = takeDue()
    if (unannounced.length > 0) {
      const ids = unannounced
      unannounced = []
      await runner().run(announceWaits, {
        ids: toPlainArrayLiteral(ids),
        hint_until: options.hintUntil(),
      })
    }
    await checkSteps(due.filter(({ step }) => step !== undefined))
    await checkJobs(due.filter(({ step }) => step === undefined))
  }

  async function checkSteps(stepWaiters: readonly Waiter[]): Promise<void> {
    if (stepWaiters.length === 0) return
    const steps = stepWaiters.flatMap(({ step }) => step ?? [])
    const rows = await readAwaitedSteps(runner(), steps)
    for (const [index, waiter] of stepWaiters.entries())
      if (rows[index] !== undefined) waiter.resolve()
  }

  async function checkJobs(jobWaiters: readonly Waiter[]): Promise<void> {
    const ids = jobWaiters.map(({ id }) => id)
    if (ids.length === 0) return
    const rows = await runner().run(endedJobs, { ids: toPlainArrayLiteral(ids) })
    for (const { id } of rows) for (const waiter of byId.get(id) ?? []) waiter.resolve()
  }

  function rejectAll(error: unknown): void {
    for (const waiter of waiters) waiter.reject(error)
    waiters.clear()
  }

  function subscribe(): void {
    unsubscribe ??= options.notifier().subscribe((hint) => {
      if (hint.type === 'resync') waiters.forEach(checkNow)
      if (hint.type === 'ended') byId.get(hint.id)?.forEach(checkNow)
    })
  }

  function checkNow(waiter: Waiter): void {
    waiter.dueAt = Number.NEGATIVE_INFINITY
    sleeper.wake()
  }

  return {
    untilEnded(id, signal, step) {
      if (isClosed) return Promise.reject(new ClosedError())
      if (signal.aborted) return Promise.resolve()
      subscribe()
      const ofJob = byId.getOrInsertComputed(id, () => new Set())
      let waiter: Waiter
      const promise = new Promise<void>((resolve, reject) => {
        waiter = { id, step, resolve, reject, intervalMs: 0, dueAt: Number.NEGATIVE_INFINITY }
        waiters.add(waiter)
        ofJob.add(waiter)
      })
      const removeListener = onAbort([signal], () => waiter.resolve())
      unannounced.push(id)
      sleeper.wake()
      if (!isPolling) void runDetached(poll)
      return promise.finally(() => {
        removeListener()
        waiters.delete(waiter)
        ofJob.delete(waiter)
        if (ofJob.size === 0) byId.delete(id)
        if (waiters.size === 0) sleeper.wake()
      })
    },
    isVisible: async (id) => (await options.barrier.pending(runner(), [id])).size === 0,
    close() {
      isClosed = true
      unsubscribe?.()
      rejectAll(new ClosedError())
      sleeper.wake()
    },
  }
}

function nextInterval({ step, intervalMs }: Waiter): number {
  const next =
    step === undefined
      ? Math.min(MAX_POLL_INTERVAL_MS, intervalMs * 2)
      : Math.min(MAX_STEP_POLL_INTERVAL_MS, Math.round(intervalMs * STEP_POLL_FACTOR))
  return Math.max(MIN_POLL_INTERVAL_MS, next)
}

/** What a call of `jobs.waitForStep` waits for. */
export interface AwaitedStep {
  readonly id: string
  readonly name: string
  readonly oldName: string | null
}

/** Reads all steps with one statement. The result has their order, with undefined for a wait that is not over. */
export async function readAwaitedSteps(
  runner: Runner,
  steps: readonly AwaitedStep[],
): Promise<readonly (AwaitedStepRow | undefined)[]> {
  const waits = steps.map(({ id, name, oldName }, index) => ({
    index,
    id,
    name,
    old_name: oldName,
  }))
  const rows = await runner.run(awaitedSteps, {
    waits: JSON.stringify(waits),
    // The extra name tells the error that its list is incomplete.
    max_names: MAX_SHOWN_STEPS + 1,
  })
  const rowAt = new Map(rows.map((row) => [row.index, row]))
  return steps.map((_step, index) => rowAt.get(index))
}
