import { messageOf } from '../core/error-message.ts'
import { throttleNotices } from '../core/failure-notices.ts'
import type { Origin } from '../core/contracts/telemetry.ts'
import type { Shared } from './worker-context.ts'
import { reportOutage } from '../database/connections/outage-log.ts'

/**
 * Returns a listener that reports failures with this message, without flooding the log. The first failure is reported at
 * once, then one every ten seconds, with the number of those left out. An outage is logged for the whole client instead.
 */
export type Warnings = (message: string, options?: WarningOptions) => (error: unknown) => void

interface WarningOptions {
  /** Replaces the ten seconds. */
  readonly quietMs?: number
  /** The work is not retried, so the warning is needed during an outage too. */
  readonly isFinal?: boolean
}

export interface WarningsOptions extends Shared<'worker' | 'clock'> {
  readonly origin: Origin
}

export function createWarnings({ worker, origin, clock }: WarningsOptions): Warnings {
  return (message, { quietMs, isFinal = false } = {}) => {
    const report = throttleNotices(clock, quietMs)
    return (error) => {
      if (!isFinal && reportOutage(error)) return
      report({ origin, level: 'warn', message, facts: { worker, error: messageOf(error) } })
    }
  }
}

/** A listener for each kind, created when it is first needed. */
export function forEachKind(
  create: (kind: string) => (error: unknown) => void,
): (kind: string, error: unknown) => void {
  const listeners = new Map<string, (error: unknown) => void>()
  return (kind, error) => {
    let listener = listeners.get(kind)
    if (listener === undefined) listeners.set(kind, (listener = create(kind)))
    listener(error)
  }
}
