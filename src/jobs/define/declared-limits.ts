import { definitionOf } from './definition.ts'
import type { JobKind } from './kind.ts'
import type { StoredLimits } from './limits.ts'

/** The limits that these kinds declare, by queue. */
export function declaredLimitsOf(kinds: readonly JobKind[]): ReadonlyMap<string, StoredLimits> {
  const byQueue = new Map<string, StoredLimits>()
  for (const { limits, settings } of kinds.map(definitionOf))
    if (limits !== undefined && settings.queue !== undefined) byQueue.set(settings.queue, limits)
  return byQueue
}
