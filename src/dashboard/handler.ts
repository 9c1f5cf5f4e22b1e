import { notice } from '../core/contracts/telemetry.ts'
import { viewerFrom } from './access.ts'
import type { AccessCheck, Viewer } from './access.ts'
import { answerApi } from './api.ts'
import { healthResponse } from './health.ts'
import { fileResponse, pageResponse } from './page-files.ts'
import { Refusal, refusalOf } from './refusal.ts'
import { refusalResponse, secured } from './responses.ts'
import type { Board } from './route.ts'
import { ROUTE_NAMES } from './routes/routes.ts'
import { targetOf } from './target.ts'
import type { Target } from './target.ts'

/** Creates the handler for all requests. It checks access before anything else, and never rejects. */
export function createHandler<Context>(
  board: Board,
  access: AccessCheck<Context>,
  { mayCompress }: { readonly mayCompress: boolean },
): (request: Request, context: Context) => Promise<Response> {
  async function viewerOf(request: Request, context: Context): Promise<Viewer | Response> {
    let viewer: Viewer | Response | undefined
    try {
      viewer = viewerFrom(await access(request, context))
    } catch (error) {
      report('access', error)
    }
    if (viewer !== undefined) return viewer
    throw new Refusal(403, 'NO_ACCESS', 'You have no access to this dashboard.')
  }

  async function answer(request: Request, context: Context, target: Target): Promise<Response> {
    // Load balancers have no credentials. The route reveals only whether the database responds.
    if (target.type === 'api' && target.name === 'health') return healthResponse(board)
    const viewer = await viewerOf(request, context)
    if (!('level' in viewer)) return viewer
    return secured(await answerViewer(request, viewer, target))
  }

  async function answerViewer(request: Request, viewer: Viewer, target: Target): Promise<Response> {
    if (target.type === 'api') return answerApi(request, { viewer, target, board })
    if (target.type === 'metrics') return board.metrics.fetch(request)
    if (request.method === 'GET' || request.method === 'HEAD') {
      if (target.type === 'page') return pageResponse(target.files)
      const accepted = mayCompress ? request.headers.get('accept-encoding') : null
      const file =
        target.type === 'file' ? await fileResponse(target.name, accepted ?? '') : undefined
      if (file !== undefined) return file
    }
    throw new Refusal(404, 'UNKNOWN_ROUTE', `There is no ${request.method} at this URL.`)
  }

  /** Logs an error with the name of the route, but never with its parameters. */
  function report(route: string, error: unknown): void {
    const { name, message, stack } = error instanceof Error ? error : new Error(String(error))
    const facts = { route, error: `${name}: ${message}`, stack }
    notice({
      origin: board.clientContext.origin,
      level: 'error',
      message: 'a dashboard request failed',
      facts,
    })
  }

  return async (request, context) => {
    const isForPeople = request.headers.get('accept')?.includes('text/html') ?? false
    const target = targetOf(new URL(request.url).pathname, { names: ROUTE_NAMES, isForPeople })
    try {
      return await answer(request, context, target)
    } catch (error) {
      const refusal = refusalOf(error)
      const route = target.type === 'api' ? target.name : target.type
      if (refusal === undefined || refusal.status >= 500) report(route, error)
      return secured(refusalResponse(refusal ?? FAILED, target))
    }
  }
}

const FAILED = new Refusal(500, 'FAILED', 'Internal error. See the server log for details.')
