import { InvalidOptionError } from '../../../errors.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import { limitsFrom } from '../../../jobs/define/limits.ts'
import type { StoredLimits } from '../../../jobs/define/limits.ts'

/** Returns whether a kind declares limits. Throws `InvalidOptionError` if two declare different ones for a queue. */
export function checkDeclaredLimits(kinds: Iterable<JobKind>): boolean {
  const byQueue = new Map<string, { readonly name: string; readonly limits: StoredLimits }>()
  for (const kind of kinds) {
    const { name, limits, settings } = definitionOf(kind)
    const { queue } = settings
    if (limits === undefined || queue === undefined) continue
    const other = byQueue.get(queue)
    if (other !== undefined && JSON.stringify(other.limits) !== JSON.stringify(limits)) {
      throw new InvalidOptionError(
        'limits',
        limitsFrom(limits),
        `the kinds "${other.name}" and "${name}" declare different limits for queue "${queue}". Declare them in one kind, or give each kind its own queue.`,
      )
    }
    byQueue.set(queue, { name, limits })
  }
  return byQueue.size > 0
}

/** Whether a kind gives its jobs a group. */
export function hasGroupOption(kind: JobKind): boolean {
  const { settings, derived } = definitionOf(kind)
  return settings.group !== undefined || derived.some(({ option }) => option === 'group')
}
