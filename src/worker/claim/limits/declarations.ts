import { InvalidOptionError } from '../../../errors.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import { limitsFrom } from '../../../jobs/define/limits.ts'
import type { StoredLimits } from '../../../jobs/define/limits.ts'

/** The limits that kinds declare for a queue. */
export interface Declaration {
  readonly queue: string
  readonly limits: StoredLimits
  readonly kinds: readonly string[]
}

/** Throws `InvalidOptionError` if two kinds declare different limits for one queue. */
export function declarationsOf(kinds: Iterable<JobKind>): readonly Declaration[] {
  const byQueue = new Map<string, Declaration>()
  for (const kind of kinds) {
    const { name, limits, settings } = definitionOf(kind)
    const { queue } = settings
    if (limits === undefined || queue === undefined) continue
    const other = byQueue.get(queue)
    if (other !== undefined && JSON.stringify(other.limits) !== JSON.stringify(limits)) {
      throw new InvalidOptionError(
        'limits',
        limitsFrom(limits),
        `the kinds "${other.kinds[0]}" and "${name}" declare different limits for queue "${queue}". Declare them in one kind, or give each kind its own queue.`,
      )
    }
    byQueue.set(queue, { queue, limits, kinds: [...(other?.kinds ?? []), name] })
  }
  return [...byQueue.values()]
}

/** Whether a kind gives its jobs a group. */
export function hasGroupOption(kind: JobKind): boolean {
  const { settings, derived } = definitionOf(kind)
  return settings.group !== undefined || derived.some(({ option }) => option === 'group')
}
