import { contextOf } from '../core/contracts/client-context.ts'
import { notice } from '../core/contracts/telemetry.ts'
import type { Mill } from '../index.ts'
import { createExporter, createScrape } from '../metrics/metrics.ts'
import { createResponseCache } from './response-cache.ts'
import type { SharedContext, SharedSettings } from './route.ts'
import { createRedactor } from './secrets/redactor.ts'
import { createStatsCache } from './stats-cache.ts'

export const USAGE = 'dashboard(await open(database), { access })'

const REDACT_THREW = "the dashboard's redact function threw, so the value is hidden"
const MAX_KNOWN_ACTIONS = 1_000

export function createRouteContext(
  mill: Mill,
  { redact, ...settings }: SharedSettings,
  onChange?: () => void,
): SharedContext {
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
    redactor: createRedactor(redact, ({ kind, part }, error) =>
      notice({
        origin: clientContext.origin,
        level: 'error',
        message: REDACT_THREW,
        facts: { kind, part, error },
      }),
    ),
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
