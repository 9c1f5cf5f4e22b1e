import { messageOf } from '../core/error-message.ts'
import { throttleNotices } from '../core/failure-notices.ts'
import type { Origin } from '../core/contracts/telemetry.ts'
import type { Shared } from './worker-context.ts'

/**
 * Reports failures that repeat without flooding the log: while a database is down, four loops of
 * every worker fail each second. The first failure is reported at once, then one every ten seconds,
 * with the number of those left out.
 *
 * It returns a listener that reports failures with this message, again after `quietMs` at the earliest.
 */
export type Warnings = (message: string, quietMs?: number) => (error: unknown) => void

export interface WarningsOptions extends Shared<'worker' | 'clock'> {
  readonly origin: Origin
}

export function createWarnings({ worker, origin, clock }: WarningsOptions): Warnings {
  return (message, quietMs) => {
    const report = throttleNotices(clock, quietMs)
    return (error) =>
      report({ origin, level: 'warn', message, facts: { worker, error: messageOf(error) } })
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
