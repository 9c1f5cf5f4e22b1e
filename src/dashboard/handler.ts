import { notice } from '../core/contracts/telemetry.ts'
import { parseAccess } from './access.ts'
import type { AccessCheck, Viewer } from './access.ts'
import { handleApiRequest } from './api.ts'
import { fileResponse, pageResponse } from './page-files.ts'
import { HttpError, toHttpError } from './http-error.ts'
import { errorResponse, withSecurityHeaders } from './responses.ts'
import type { RouteContext } from './route.ts'
import { ROUTE_NAMES } from './routes/routes.ts'
import { targetOf } from './target.ts'
import type { Target } from './target.ts'

/** Creates the handler for all requests. It checks access before anything else, and never rejects. */
export function createHandler<Context>(
  routeContext: RouteContext,
  access: AccessCheck<Context>,
  { mayCompress }: { readonly mayCompress: boolean },
): (request: Request, context: Context) => Promise<Response> {
  async function authorize(request: Request, context: Context): Promise<Viewer | Response> {
    let viewer: Viewer | Response | undefined
    try {
      viewer = parseAccess(await access(request, context))
    } catch (error) {
      report('access', error)
    }
    if (viewer !== undefined) return viewer
    throw new HttpError(403, 'NO_ACCESS', 'You have no access to this dashboard.')
  }

  async function respond(request: Request, context: Context, target: Target): Promise<Response> {
    // Load balancers have no credentials. The route reveals only whether the database responds.
    if (target.type === 'api' && target.name === 'health') return healthResponse(routeContext)
    const viewer = await authorize(request, context)
    if (!('level' in viewer)) return viewer
    return withSecurityHeaders(await respondToViewer(request, viewer, target))
  }

  async function respondToViewer(
    request: Request,
    viewer: Viewer,
    target: Target,
  ): Promise<Response> {
    if (target.type === 'api')
      return handleApiRequest(request, { viewer, target, context: routeContext })
    if (target.type === 'metrics') return routeContext.metrics.fetch(request)
    if (request.method === 'GET' || request.method === 'HEAD') {
      if (target.type === 'page') return pageResponse(target.files)
      const accepted = mayCompress ? request.headers.get('accept-encoding') : null
      const file =
        target.type === 'file' ? await fileResponse(target.name, accepted ?? '') : undefined
      if (file !== undefined) return file
    }
    throw new HttpError(404, 'UNKNOWN_ROUTE', `There is no ${request.method} at this URL.`)
  }

  /** Logs an error with the name of the route, but never with its parameters. */
  function report(route: string, error: unknown): void {
    const { name, message, stack } = error instanceof Error ? error : new Error(String(error))
    const facts = { route, error: `${name}: ${message}`, stack }
    notice({
      origin: routeContext.clientContext.origin,
      level: 'error',
      message: 'a dashboard request failed',
      facts,
    })
  }

  return async (request, context) => {
    const acceptsHtml = request.headers.get('accept')?.includes('text/html') ?? false
    const target = targetOf(new URL(request.url).pathname, { names: ROUTE_NAMES, acceptsHtml })
    try {
      return await respond(request, context, target)
    } catch (error) {
      const httpError = toHttpError(error)
      const route = target.type === 'api' ? target.name : target.type
      if (httpError === undefined || httpError.status >= 500) report(route, error)
      return withSecurityHeaders(errorResponse(httpError ?? INTERNAL_ERROR, target))
    }
  }
}

const INTERNAL_ERROR = new HttpError(
  500,
  'FAILED',
  'Internal error. See the server log for details.',
)

const HEALTH_TIMEOUT_MS = 1_000
/** The smallest id. Looking it up reads a single position in an index. */
const NO_JOB = '0'.repeat(26)

/** Responds with 200 if the database replies within a second, otherwise 503. The check is cached for 2 s. */
async function healthResponse({ cache, mill, clientContext }: RouteContext): Promise<Response> {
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
