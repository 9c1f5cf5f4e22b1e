import type { Redacted } from '../api-types/values.ts'
import type { RouteContext } from '../route.ts'

/** The name of a group where no job is at hand. Null if the viewer may not see it, or if `redact` hides it for a kind of its queue, or no kind is known. */
export async function visibleGroup(
  group: string,
  queue: string | undefined,
  context: RouteContext,
): Promise<Redacted | null> {
  return (await createGroupRedaction(queue, context))(group)
}

/** `visibleGroup` for many groups of a queue. It finds the kinds once. */
export async function createGroupRedaction(
  queue: string | undefined,
  context: RouteContext,
): Promise<(group: string) => Redacted | null> {
  const { redaction } = context
  if (redaction.isDefault) return (group) => redaction.name(group, 'group', [])
  const kinds = await kindsOf(queue, context)
  return (group) => (kinds.length === 0 ? null : redaction.name(group, 'group', kinds))
}

/** The field `group` of a response about a queue. */
export async function queueGroupField(
  { group }: { readonly group?: string | undefined },
  queue: string,
  context: RouteContext,
): Promise<{ readonly group?: Redacted | null }> {
  return group === undefined ? {} : { group: await visibleGroup(group, queue, context) }
}

/** The kinds that have or had jobs in a queue, or that declare it. Without a queue, those of all. */
async function kindsOf(
  queue: string | undefined,
  { statsCache }: RouteContext,
): Promise<readonly string[]> {
  const { queues: current } = await statsCache.stats.get()
  const { kinds: recent } = await statsCache.rates.get()
  const declared = (await statsCache.kinds.get()).map(({ kind, options, computed }) => ({
    kind,
    queue: computed.includes('queue') ? queue : (options.queue ?? 'default'),
  }))
  const all = [...current, ...recent, ...(await statsCache.totals.get()), ...declared]
  const own = all.filter((each) => queue === undefined || each.queue === queue)
  return [...new Set(own.map(({ kind }) => kind))]
}
