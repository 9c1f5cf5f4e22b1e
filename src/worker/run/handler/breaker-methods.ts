import { LOCK_SECTION, sectionOf, stepTimeoutOf } from '../../../core/run-scope.ts'
import type { BreakerHost } from '../../breaker-host.ts'
import { holdOf } from '../../settle/control-errors.ts'
import { signalWithGrace } from '../../steps/at-most-once.ts'
import type { HandlerState } from './handler-state.ts'
import type { RunInternals } from './internals.ts'
import type { Run } from './public-types.ts'

/**
 * A shared limiter may call a function in the async context of another. So the context does not show which step makes
 * the request, and the strictest of the running steps decides.
 */
export function createBreakerHost(
  run: Pick<Run, 'queue' | 'group' | 'signal' | 'defer'>,
  internals: RunInternals,
  { workflow }: HandlerState,
): BreakerHost {
  const { services, row, scope } = internals
  const steps = [...(workflow?.recorder.attempts.values() ?? [])]
  const needsGrace = workflow !== undefined && steps.some(({ isAtMostOnce }) => isAtMostOnce)
  const signal = needsGrace ? signalWithGrace(workflow) : run.signal
  const timeout = stepTimeoutOf(scope)
  return {
    client: services.client,
    clock: services.clock,
    queue: run.queue,
    group: run.group,
    isBatch: internals.handled.batch !== undefined,
    signals: timeout === undefined ? [signal] : [signal, timeout],
    mayRepeat: mayRunAgain(internals) && steps.every(({ maxFailures }) => maxFailures > 1),
    hold(error) {
      const stored = services.hold(holdOf(error, row.queue, services.clock.now()), row.kind)
      // The caller must not wait for it, because its transaction may block the only connection.
      run.defer(() => stored)
    },
    onOverrun: (request) => void internals.awaitOverrun(request),
  }
}

function mayRunAgain(run: RunInternals): boolean {
  const section = sectionOf(run.scope)
  const isInStep = section !== null && section !== LOCK_SECTION
  // Such a workflow is written to be replayed, and its steps have limits of their own.
  if (isInStep && (run.policy.crashes ?? 1) > 1) return true
  // The error of one job's request may fail its whole batch.
  return (run.batchCall?.runs ?? [run]).every(({ policy }) => policy.failures > 1)
}
