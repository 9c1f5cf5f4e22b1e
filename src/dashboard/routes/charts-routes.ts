import { checkName } from '../../core/names.ts'
import { RANGE_STEPS, TIME_RANGES } from '../../core/time/time-ranges.ts'
import { queueKindKey } from '../../metrics/worker-counts.ts'
import type { ChartKindsResponse, ChartsResponse } from '../api-types/charts.ts'
import type { PolledResponse } from '../api-types/values.ts'
import type { RouteContext, Routes, Call } from '../route.ts'
import { cachedRoute, fixedRoute } from '../route.ts'

const MAX_TTL_MS = 60_000
// Clients write their counts every ten seconds, a sixth of the shortest step.
const READS_PER_STEP = 6

export const chartsRoutes: Routes = {
  'GET charts': cachedRoute(['last', 'queue', 'kind'], async ({ parameters }, { cache, mill }) => {
    const last = parameters.oneOf('last', TIME_RANGES) ?? '1h'
    // Checked before the cache, so that bad names do not evict its entries.
    const [queue, kind] = ['queue', 'kind'].map((name) =>
      parameters.has(name) ? checkName(name, parameters.string(name)) : undefined,
    )
    const key = JSON.stringify(['charts', last, queue, kind])
    const minTtlMs = Math.min(RANGE_STEPS[last].everyMs / READS_PER_STEP, MAX_TTL_MS)
    return cache.get({ key, minTtlMs }, async (): Promise<ChartsData> => {
      const { from, to, everyMs, steps } = await mill.jobs.timeSeries({ last, queue, kind })
      return { at: to, from: from.toISOString(), everyMs, steps }
    })
  }),
  'GET charts/kinds': fixedRoute({ key: 'charts/kinds', minTtlMs: MAX_TTL_MS }, readKinds),
}

type ChartsData = Omit<ChartsResponse, keyof PolledResponse> & { readonly at: Date }

/** The totals have the kinds that run rarely, and the statistics those that were not counted yet. */
async function readKinds(
  _call: Call,
  { mill, statsCache }: RouteContext,
): Promise<Omit<ChartKindsResponse, keyof PolledResponse>> {
  const totals = await mill.jobs.totals()
  const { queues } = await statsCache.stats.get()
  // The totals sum the pairs beyond their limit under this name.
  const named = totals.filter(({ queue, kind }) => queue !== 'other' || kind !== 'other')
  const pairs = new Map(
    [...named, ...queues].map(({ queue, kind }) => [queueKindKey(queue, kind), { queue, kind }]),
  )
  return { kinds: [...pairs.values()] }
}
