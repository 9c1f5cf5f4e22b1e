import { messageOf } from '../core/error-message.ts'
import { notice } from '../core/contracts/telemetry.ts'
import type { Origin } from '../core/contracts/telemetry.ts'
import { parseAccess } from './access.ts'
import type { AccessCheck, Viewer } from './access.ts'
import { handleApiRequest } from './api.ts'
import { fileResponse, pageResponse } from './page-files.ts'
import { HttpError, toHttpError } from './http-error.ts'
import { errorResponse, withSecurityHeaders } from './responses.ts'
import type { SharedContext } from './route.ts'
import { ROUTE_NAMES } from './routes/routes.ts'
import { targetOf } from './target.ts'
import type { Target } from './target.ts'

// The handler turns a `Request` into a `Response`, and checks access first. `routes` implements the JSON API, with
// expensive reads cached per set of rights (`response-cache.ts`). `secrets` redacts payloads, and `search` matches
// against the redacted job. `web` is a Preact application, which the build embeds in the package (`packed-page.ts`).

/** A request, and what its path refers to. */
export interface Incoming {
  readonly request: Request
  readonly target: Target
  readonly mayCompress: boolean
  readonly isFleet?: boolean
  readonly hidesServer?: boolean
}

/** Serves one client or a fleet. */
export interface Responder<Context> {
  readonly origin: Origin
  readonly routeNames: ReadonlySet<string>
  /** Checks access before anything else. */
  respond(incoming: Incoming, context: Context): Promise<Response>
}

/** Creates the handler for all requests. It never rejects. */
export function createHandler<Context>(
  { origin, routeNames, respond }: Responder<Context>,
  { mayCompress }: { readonly mayCompress: boolean },
): (request: Request, context: Context) => Promise<Response> {
  return async (request, context) => {
    const acceptsHtml = request.headers.get('accept')?.includes('text/html') ?? false
    const target = targetOf(new URL(request.url).pathname, { names: routeNames, acceptsHtml })
    return reportErrors(origin, target, () => respond({ request, target, mayCompress }, context))
  }
}

export function createClientResponder<Context>(
  routeContext: SharedContext,
  access: AccessCheck<Context>,
): Responder<Context> {
  const { origin } = routeContext.clientContext
  return {
    origin,
    routeNames: ROUTE_NAMES,
    async respond(incoming, context) {
      const { request, target } = incoming
      // Load balancers have no credentials. The route reveals only whether the database responds.
      if (target.type === 'api' && target.name === 'health') return healthResponse(routeContext)
      const viewer = await authorize(origin, () => access(request, context))
      if (viewer === undefined) throw NO_ACCESS
      if (!('level' in viewer)) return viewer
      return withSecurityHeaders(await respondToViewer(incoming, viewer, routeContext))
    },
  }
}

/** Returns undefined for no access, also if the check throws. */
export async function authorize(
  origin: Origin,
  check: () => unknown,
): Promise<Viewer | Response | undefined> {
  try {
    return parseAccess(await check())
  } catch (error) {
    report(origin, 'access', error)
    return undefined
  }
}

export async function respondToViewer(
  incoming: Incoming,
  viewer: Viewer,
  context: SharedContext,
): Promise<Response> {
  const { request, target, isFleet = false, hidesServer = false } = incoming
  if (target.type === 'metrics') return context.metrics.fetch(request)
  if (target.type !== 'api') return staticResponse(incoming)
  if (target.name === 'health') return healthResponse(context)
  return handleApiRequest(request, { viewer, target, context, isFleet, hidesServer })
}

/** Serves the page or one of its files. Any other request gets 404. */
export async function staticResponse(incoming: Incoming): Promise<Response> {
  const { request, target, mayCompress, isFleet = false } = incoming
  if (request.method === 'GET' || request.method === 'HEAD') {
    if (target.type === 'page') return pageResponse(target.files, isFleet)
    const accepted = mayCompress ? request.headers.get('accept-encoding') : null
    const file =
      target.type === 'file' ? await fileResponse(target.name, accepted ?? '') : undefined
    if (file !== undefined) return file
  }
  throw new HttpError(404, 'UNKNOWN_ROUTE', `There is no ${request.method} at this URL.`)
}

/** Turns an error into its response, and logs it unless the request is at fault. */
export async function reportErrors(
  origin: Origin,
  target: Target,
  respond: () => Promise<Response>,
): Promise<Response> {
  try {
    return await respond()
  } catch (error) {
    const httpError = toHttpError(error)
    const route = target.type === 'api' ? target.name : target.type
    if (httpError === undefined || httpError.status >= 500) report(origin, route, error)
    return withSecurityHeaders(errorResponse(httpError ?? INTERNAL_ERROR, target))
  }
}

/** Logs an error with the name of the route, but never with its parameters. */
function report(origin: Origin, route: string, error: unknown): void {
  const { name, message, stack } = error instanceof Error ? error : new Error(messageOf(error))
  const facts = { route, error: { name, message: String(message), stack } }
  notice({ origin, level: 'error', message: 'a dashboard request failed', facts })
}

export const NO_ACCESS: HttpError = new HttpError(
  403,
  'NO_ACCESS',
  'You have no access to this dashboard.',
)

const INTERNAL_ERROR = new HttpError(
  500,
  'FAILED',
  'Internal error. See the server log for details.',
)

const HEALTH_TIMEOUT_MS = 1_000
/** The smallest id. Looking it up reads a single position in an index. */
const NO_JOB = '0'.repeat(26)

/** Responds with 200 if the database replies within a second, otherwise 503. The check is cached for 2 s. */
async function healthResponse({ cache, mill, clientContext }: SharedContext): Promise<Response> {
  const isHealthy = await new Promise<boolean>((resolve) => {
    const stop = clientContext.clock.after(HEALTH_TIMEOUT_MS, () => resolve(false))
    cache
      .get({ key: 'health' }, async () => ({ exists: (await mill.jobs.get(NO_JOB)) !== null }))
      .then(
        () => resolve(true),
        () => resolve(false),
      )
      .finally(stop)
  })
  return withSecurityHeaders(new Response(null, { status: isHealthy ? 200 : 503 }))
}
