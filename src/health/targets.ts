import { checkDuration } from '../core/time/duration.ts'
import type { DurationInput } from '../core/time/duration.ts'
import { isDateOrTemporal } from '../core/time/temporal.ts'
import { InvalidOptionError } from '../errors.ts'
import { queueCapsOf } from '../worker/claim/discovery/served-queues.ts'

export const DEFAULT_TARGET_MS = 300_000

/** How long a due job of a queue may wait, in milliseconds. Undefined: the caller has set no target for it. */
export type TargetOf = (queue: string) => number | undefined

export const NO_TARGETS: TargetOf = () => undefined

export function readTargets(targets: Readonly<Record<string, DurationInput>> = {}): TargetOf {
  if (typeof targets !== 'object' || targets === null || isDateOrTemporal(targets)) {
    throw new InvalidOptionError(
      'targets',
      targets,
      "expected a duration for each queue: { mail: '1m' }.",
    )
  }
  const known = new Map(
    Object.entries(targets).map(([queue, target]) => [
      queue,
      checkDuration(`targets.${queue}`, target),
    ]),
  )
  if (known.size === 0) return NO_TARGETS
  // Names and patterns apply as in the limits of a worker.
  const byPattern = queueCapsOf(known)
  return (queue) => known.get(queue) ?? byPattern.get(queue)
}
