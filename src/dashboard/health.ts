import { withSecurityHeaders } from './responses.ts'
import type { RouteContext } from './route.ts'

const HEALTH_TIMEOUT_MS = 1_000
/** The smallest id. Looking it up reads a single position in an index. */
const NO_JOB = '0'.repeat(26)

/** Responds with 200 if the database replies within a second, otherwise 503. The check is cached for 2 s. */
export async function healthResponse({
  cache,
  mill,
  clientContext,
}: RouteContext): Promise<Response> {
  const isHealthy = await new Promise<boolean>((resolve) => {
    const stop = clientContext.clock.after(HEALTH_TIMEOUT_MS, () => resolve(false))
    cache
      .get({ key: 'health' }, async () => ({ job: await mill.jobs.get(NO_JOB) }))
      .then(
        () => resolve(true),
        () => resolve(false),
      )
      .finally(stop)
  })
  return withSecurityHeaders(new Response(null, { status: isHealthy ? 200 : 503 }))
}
