import type { Viewer } from './access.ts'
import { bodyOf } from './body.ts'
import { checkSameSite } from './cross-site.ts'
import type { Seen } from './looks.ts'
import { bodyParameters, queryParameters } from './parameters.ts'
import { Refusal } from './refusal.ts'
import { jsonResponse } from './responses.ts'
import type { Board, Call } from './route.ts'
import { ROUTES } from './routes/routes.ts'
import type { Target } from './target.ts'

export interface ApiCall {
  readonly viewer: Viewer
  readonly target: Extract<Target, { readonly type: 'api' }>
  readonly board: Board
}

/** Handles a request to the JSON API. Origin and permissions are checked here, before the route runs. */
export async function answerApi(
  request: Request,
  { viewer, target, board }: ApiCall,
): Promise<Response> {
  const method = request.method === 'HEAD' ? 'GET' : request.method
  const route = ROUTES.get(`${method} ${target.name}`)
  if (route === undefined) throw noMethod(method, target.name)
  const { searchParams, host } = new URL(request.url)
  if (method === 'POST') checkSameSite(request.headers, request.headers.get('host') ?? host)
  if (route.does === 'change' && viewer.level !== 'operate') throw readOnly()
  const parameters =
    method === 'POST' ? bodyParameters(await bodyOf(request)) : queryParameters(searchParams)
  const { payloads } = board.settings
  const seesPayloads = payloads === 'view' || payloads === viewer.level
  const call: Call = { viewer, seesPayloads, parameters, id: target.id }
  if (route.does === 'look') return lookResponse(await route.answer(call, board), request.headers)
  const answer = await route.answer(call, board)
  // The page refetches immediately, and must see the change.
  if (route.does === 'change') expire(board)
  return jsonResponse(JSON.stringify(answer))
}

function expire({ looks, numbers }: Board): void {
  looks.expire()
  for (const query of Object.values(numbers)) query.expire()
}

/** An unchanged response has no body. Its headers carry the new timestamp. */
function lookResponse({ text, tag, at, refresh }: Seen, asked: Headers): Response {
  const etag = `"${tag}"`
  const headers = { etag, 'millrace-at': at, 'millrace-refresh': String(refresh) }
  const isSame = asked.get('if-none-match')?.includes(etag) === true
  return isSame ? new Response(null, { status: 304, headers }) : jsonResponse(text, { headers })
}

function readOnly(): Refusal {
  return new Refusal(403, 'READ_ONLY', 'You have read-only access to this dashboard.')
}

function noMethod(method: string, name: string): Refusal {
  const other = method === 'GET' ? 'POST' : 'GET'
  const cure = ROUTES.has(`${other} ${name}`) ? ` Send ${other}.` : ''
  return new Refusal(404, 'UNKNOWN_ROUTE', `There is no ${method} api/${name}.${cure}`)
}
