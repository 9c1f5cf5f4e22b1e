import { definitionOf } from '../../../jobs/define/definition.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import { Timeout } from '../../timeout.ts'
import type { RunInternals } from '../handler/internals.ts'
import type { ActiveRun } from './active-run.ts'
import { holdsKey } from './overruns.ts'

// A hung run without a timeout would stop its key, its limit or its schedule permanently (ADR 45).
const DEFAULT_TIMEOUT_MS = 12 * 3_600_000

/** That of the job or its handler, or else the default if a key or a concurrency limit makes other jobs wait for the run. */
export function timeoutOf(run: ActiveRun, kind: JobKind): number | null {
  const { policy, row } = run
  if (policy.timeoutMs !== null) return policy.timeoutMs
  const blocksOthers = isUnderLimit(run) || holdsKey(row, kind)
  return blocksOthers ? defaultTimeoutOf(kind) : null
}

/** Whether it was claimed under a concurrency limit of its queue or group. */
export function isUnderLimit({ isLimited, row }: ActiveRun): boolean {
  return isLimited && row.isRateOnly === undefined
}

/**
 * The default timeout of a scheduled run, which applies only with `overlap: 'skip'`. A claim does not read that option.
 * The worker reads it when the time has passed, so that shorter runs need no statement.
 */
export function startScheduleTimeout(
  run: RunInternals,
  timeOut: (timeoutMs: number) => void,
): Timeout | undefined {
  const timeoutMs = defaultTimeoutOf(run.handled.kind)
  if (timeoutMs === null) return undefined
  const timeOutIfBlocking = async (): Promise<void> => {
    const isBlocking = (await run.services.blocksSchedule?.(run)) === true
    if (isBlocking && !run.isDecided && !run.stop.isGraceOver) timeOut(timeoutMs)
  }
  return new Timeout(run.services.clock, timeoutMs, () => void timeOutIfBlocking())
}

function defaultTimeoutOf(kind: JobKind): number | null {
  const { steps, settings } = definitionOf(kind)
  if (steps.timeoutMs !== undefined) return null
  // The job may have been stored before its kind allowed more.
  return Math.max(DEFAULT_TIMEOUT_MS, settings.timeoutMs ?? 0)
}
