import { notice } from '../core/contracts/telemetry.ts'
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

const DEFAULT_QUIET_MS = 10_000

export function createWarnings({ worker, origin, clock }: WarningsOptions): Warnings {
  return (message, quietMs = DEFAULT_QUIET_MS) => {
    let quietUntil = Number.NEGATIVE_INFINITY
    let leftOut = 0
    return (error) => {
      const now = clock.now()
      if (now < quietUntil) {
        leftOut += 1
        return
      }
      const facts = { worker, error: messageOf(error), ...(leftOut === 0 ? {} : { leftOut }) }
      quietUntil = now + quietMs
      leftOut = 0
      notice({ origin, level: 'warn', message, facts })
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

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
