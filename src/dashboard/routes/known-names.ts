import { joinActivity } from '../../metrics/kind-activity.ts'
import { ifPermitted } from '../published-kind.ts'
import type { RouteContext } from '../route.ts'

/** The kinds and queues in use. `queues.list` alone misses a queue that a worker on a pattern keeps empty. */
export async function readKnownNames({
  mill,
  statsCache,
  settings,
}: RouteContext): Promise<Readonly<Record<'kinds' | 'queues', readonly string[]>>> {
  // Not `readKindStats`: it waits for the findings, which are slowest in the incident that makes an operator pause all queues.
  const active = joinActivity(await statsCache.stats.get(), await statsCache.rates.get())
  const used = [...active.map(({ stats }) => stats), ...(await mill.schedules.stats())]
  const handled = (await statsCache.workers.get()).flatMap(({ kinds }) => kinds)
  const published = (await ifPermitted(mill.kinds.list())) ?? []
  return {
    kinds: sortedSet([
      ...settings.kinds.keys(),
      ...[...used, ...published].map(({ kind }) => kind),
      ...handled.map(({ name }) => name),
    ]),
    queues: sortedSet([...used, ...(await mill.queues.list())].map(({ queue }) => queue)),
  }
}

export async function hasLiveWorker(kind: string, { statsCache }: RouteContext): Promise<boolean> {
  const workers = await statsCache.workers.get()
  return workers.some(({ isAlive, kinds }) => isAlive && kinds.some(({ name }) => name === kind))
}

function sortedSet(names: readonly string[]): readonly string[] {
  return [...new Set(names)].toSorted()
}
