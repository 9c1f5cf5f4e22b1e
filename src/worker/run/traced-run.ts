import { decodeJson } from '../../core/json.ts'
import type { RecordedError } from '../../core/recorded-error.ts'
import type { JobTracing, ProcessSpan, TracedEnd } from '../../core/contracts/tracing.ts'
import { CancelledError } from '../../errors.ts'
import { traceContextOf } from '../../jobs/define/trace-context.ts'
import type { ActiveRun } from './active-run.ts'
import type { HandlerEnd } from './run-internals.ts'
import { queueFields } from '../../core/stored-queue.ts'

/** Starts the span of a run. */
export function traceRun(tracing: JobTracing, run: ActiveRun): ProcessSpan {
  const { id, kind, queue, run: number, worker, row } = run
  return tracing.process({
    id,
    kind,
    ...queueFields(queue),
    run: number,
    worker,
    context: traceContextOf(row.options),
  })
}

/**
 * How the span of a run ends. Only a run that is recorded as failed has an error. A pause, a
 * release at a shutdown, a cancel and a lost lease are not errors of the handler.
 */
export function tracedEnd(run: ActiveRun, end: HandlerEnd): TracedEnd {
  if (end.type === 'settled') return { outcome: 'completed', error: null }
  if (end.type !== 'update') return { outcome: 'lost', error: null }
  const { outcome, error } = end.update
  if (outcome !== 'completed' && run.abortReason instanceof CancelledError) {
    return { outcome: 'cancelled', error: null }
  }
  if (outcome === 'stale-recovered') return { outcome: 'lost', error: null }
  return {
    outcome,
    error: error === undefined || outcome === 'released' ? null : decodeError(error),
  }
}

function decodeError(error: string): RecordedError {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the settlement has just encoded it
  return decodeJson(error) as RecordedError
}
