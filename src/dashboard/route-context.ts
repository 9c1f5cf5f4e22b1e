import { contextOf } from '../core/contracts/client-context.ts'
import type { Mill } from '../index.ts'
import { createExporter, createScrape } from '../metrics/metrics.ts'
import { createResponseCache } from './response-cache.ts'
import type { RouteContext } from './route.ts'
import { createRedaction } from './secrets/redaction.ts'
import { createStatsCache } from './stats-cache.ts'

export const USAGE = 'dashboard(await open(database), { access })'

export function createRouteContext(mill: Mill, settings: RouteContext['settings']): RouteContext {
  const clientContext = contextOf(mill, USAGE)
  return {
    mill,
    settings,
    clientContext,
    cache: createResponseCache(clientContext.clock),
    statsCache: createStatsCache(mill, clientContext.clock, settings),
    redaction: createRedaction(settings.redact),
    metrics: createExporter(createScrape(mill, { targets: settings.targets })),
  }
}
