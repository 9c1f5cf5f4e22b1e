import { contextOf } from '../core/contracts/client-context.ts'
import type { Mill } from '../index.ts'
import { createExporter, createScrape } from '../metrics/metrics.ts'
import { createResponseCache } from './response-cache.ts'
import type { RouteContext } from './route.ts'
import { createRedaction } from './secrets/redaction.ts'
import { createStatsCache } from './stats-cache.ts'

export const USAGE = 'dashboard(await open(database), { access })'

const MAX_KNOWN_ACTIONS = 1_000

export function createRouteContext(
  mill: Mill,
  settings: RouteContext['settings'],
  onChange?: () => void,
): RouteContext {
  const clientContext = contextOf(mill, USAGE)
  const cache = createResponseCache(clientContext.clock)
  const statsCache = createStatsCache(mill, clientContext.clock, settings)
  const knownActions = new Set<string>()
  return {
    mill,
    settings,
    clientContext,
    cache,
    statsCache,
    redaction: createRedaction(settings.redact),
    metrics: createExporter(createScrape(mill, { targets: settings.targets })),
    expireCaches(action) {
      if (action !== undefined) {
        if (knownActions.has(action)) return
        if (knownActions.size >= MAX_KNOWN_ACTIONS) knownActions.clear()
        knownActions.add(action)
      }
      cache.expire()
      for (const query of Object.values(statsCache)) query.expire()
      onChange?.()
    },
  }
}
