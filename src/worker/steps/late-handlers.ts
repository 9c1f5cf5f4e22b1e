import type { Warn } from '../../core/warn.ts'
import { withRetries } from '../../database/connections/with-retries.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { wakeAgain } from '../../jobs/workflow/signal-statements.ts'
import type { Warnings } from '../warnings.ts'
import type { Shared } from '../worker-context.ts'

/**
 * The worker cannot see code outside of steps, so it may suspend a run whose handler is still running.
 * Then nothing might wake the job: the mail that leads to its signal is not sent yet. Such a handler
 * is detected when it resumes. The worker then wakes the job, and gives its next runs more time.
 */
export interface LateHandlers {
  /** How long a run of this job may have only waits before it is suspended, in milliseconds. */
  suspendDelayFor(id: string): number
  /** A suspended handler resumed, `afterMs` after its last step. */
  onLateResume(job: { readonly id: string; readonly kind: string }, afterMs: number): void
}

export interface LateHandlersOptions extends Shared<'clock' | 'hintUntil'> {
  readonly runner: Runner
  readonly warn: Warnings
  readonly warnOnce: Warn
}

export const SUSPEND_DELAY_MS = 10
/** How long after its suspension a handler can still be detected. */
export const CONFIRM_DELAY_MS = 60_000
const MAX_SUSPEND_DELAY_MS = 2 * CONFIRM_DELAY_MS
const WAKE_RETRY_TIMEOUT_MS = 60_000

const MAX_TRACKED_JOBS = 10_000

export function createLateHandlers({
  clock,
  runner,
  hintUntil,
  warn,
  warnOnce,
}: LateHandlersOptions): LateHandlers {
  // By job, the oldest first.
  const suspendDelays = new Map<string, number>()
  const warnNotWoken = warn('a job that was suspended too early could not be woken')
  return {
    suspendDelayFor: (id) => suspendDelays.get(id) ?? SUSPEND_DELAY_MS,
    onLateResume({ id, kind }, afterMs) {
      warnOnce(`a handler of kind "${kind}" continued after its run was suspended;`, {
        code: 'slow-code-outside-steps',
        kind,
        error: `job ${id} took ${Math.round(afterMs)} ms outside of steps`,
      })
      if (2 * afterMs > MAX_SUSPEND_DELAY_MS) return
      suspendDelays.set(id, 2 * afterMs)
      const [oldest = ''] = suspendDelays.keys()
      if (suspendDelays.size > MAX_TRACKED_JOBS) suspendDelays.delete(oldest)
      withRetries({ clock, timeoutMs: WAKE_RETRY_TIMEOUT_MS }, () =>
        runner.run(wakeAgain, { id, hint_until: hintUntil() }),
      ).catch(warnNotWoken)
    },
  }
}
