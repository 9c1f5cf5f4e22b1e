import type { Viewer } from './access.ts'
import { readBody } from './body.ts'
import { checkSameSite } from './cross-site.ts'
import type { CachedResponse } from './response-cache.ts'
import { statsForViewer, trackReadTimes } from './stats-cache.ts'
import { bodyParameters, queryParameters } from './parameters.ts'
import { HttpError } from './http-error.ts'
import { jsonResponse } from './responses.ts'
import { maySeePayloads } from './route.ts'
import type { SharedContext, Call } from './route.ts'
import { ROUTES } from './routes/routes.ts'
import { createRedaction } from './secrets/redaction.ts'
import type { Target } from './target.ts'

export interface ApiCall {
  readonly viewer: Viewer
  readonly target: Extract<Target, { readonly type: 'api' }>
  readonly context: SharedContext
  readonly isFleet: boolean
  readonly hidesServer: boolean
}

/** Handles a request to the JSON API. Origin and permissions are checked here, before the route runs. */
export async function handleApiRequest(
  request: Request,
  { viewer, target, context: shared, isFleet, hidesServer }: ApiCall,
): Promise<Response> {
  const method = request.method === 'HEAD' ? 'GET' : request.method
  const route = ROUTES.get(`${method} ${target.name}`)
  if (route === undefined) throw unknownRoute(method, target.name)
  const { searchParams, host } = new URL(request.url)
  if (isFleet) searchParams.delete('member')
  if (method === 'POST') checkSameSite(request.headers, request.headers.get('host') ?? host)
  if (route.type === 'change' && viewer.level !== 'operate') throw readOnly()
  const parameters =
    method === 'POST' ? bodyParameters(await readBody(request)) : queryParameters(searchParams)
  if (route.names !== null) parameters.only(...route.names)
  const lastAction = request.headers.get('millrace-last-action')
  if (lastAction !== null && viewer.level === 'operate') shared.expireCaches(lastAction)
  const seesPayloads = maySeePayloads(viewer, shared.settings)
  const cache = shared.cache.forRights({ level: viewer.level, seesPayloads, hidesServer })
  const redaction = createRedaction(shared.redactor, seesPayloads)
  const stats = statsForViewer(shared.statsCache, { seesPayloads, ...redaction })
  const context = { ...shared, ...trackReadTimes(cache, stats), redaction }
  const call: Call = { viewer, seesPayloads, hidesServer, parameters, id: target.id }
  if (route.type === 'cached')
    return cachedResponse(await route.handle(call, context), request.headers)
  const isChange = route.type === 'change' && !parameters.boolean('dryRun')
  try {
    return jsonResponse(JSON.stringify(await route.handle(call, context)))
  } finally {
    // The page refetches immediately. It must see the change, or the state that caused a rejection.
    if (isChange) shared.expireCaches()
  }
}

/** An unchanged response has no body. Its headers carry the new timestamp. */
function cachedResponse(
  { text, tag, at, readAt, refresh }: CachedResponse,
  requestHeaders: Headers,
): Response {
  const etag = `"${tag}"`
  const headers = {
    etag,
    'millrace-at': at,
    'millrace-read-at': readAt,
    'millrace-refresh': String(refresh),
  }
  const isUnchanged = requestHeaders.get('if-none-match')?.includes(etag) === true
  return isUnchanged
    ? new Response(null, { status: 304, headers })
    : jsonResponse(text, { headers })
}

function readOnly(): HttpError {
  return new HttpError(403, 'READ_ONLY', 'You have read-only access to this dashboard.')
}

function unknownRoute(method: string, name: string): HttpError {
  const other = method === 'GET' ? 'POST' : 'GET'
  const cure = ROUTES.has(`${other} ${name}`) ? ` Send ${other}.` : ''
  return new HttpError(404, 'UNKNOWN_ROUTE', `There is no ${method} api/${name}.${cure}`)
}
