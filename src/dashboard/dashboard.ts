import type { ServerResponse } from 'node:http'
import { contextOf } from '../core/contracts/client-context.ts'
import type { Mill } from '../index.ts'
import { metrics } from '../metrics/index.ts'
import { createHandler } from './handler.ts'
import { createLooks } from './looks.ts'
import { createNumbers } from './numbers.ts'
import { webRequest, writeResponse } from './node-adapter.ts'
import type { NodeOptions, NodeRequest } from './node-adapter.ts'
import { dashboardSettings } from './options.ts'
import type { DashboardOptions } from './options.ts'
import { createRedaction } from './secrets/redaction.ts'

/** A dashboard, for any server. */
export interface Dashboard<Context> {
  /**
   * Answers a request of the web platform, for Hono, Next.js and others.
   *
   * @example
   * app.all('/admin/jobs/*', (c) => board.fetch(c.req.raw, { user: c.get('user') }))
   */
  fetch(request: Request, ...context: ContextArgs<Context>): Promise<Response>
  /**
   * Answers a request of `node:http`, for Express, Fastify and others.
   *
   * @example
   * app.use('/admin/jobs', requireLogin, board.node)
   */
  node(
    request: NodeRequest,
    response: ServerResponse,
    options?: NodeOptions<Context> | ((error?: unknown) => void),
  ): Promise<void>
}

/** No second argument where `access` needs no context. */
export type ContextArgs<Context> = unknown extends Context
  ? [context?: Context]
  : [context: Context]

/**
 * Makes a page for operators, and the JSON API behind it. Mount it at any path of your application.
 *
 * Throws `InvalidOptionError`, also if `access` is missing: no dashboard is open by accident.
 *
 * @example
 * const board = dashboard<{ user?: User }>(mill, {
 *   access: (_request, { user }) => (user?.isAdmin ? 'operate' : 'none'),
 * })
 * app.use('/admin/jobs', requireLogin, board.node)
 */
export function dashboard<Context = unknown>(
  mill: Mill,
  options: DashboardOptions<Context>,
): Dashboard<Context> {
  const context = contextOf(mill, 'dashboard(await open(database), { access })')
  const { access, ...settings } = dashboardSettings(options)
  const board = {
    mill,
    settings,
    context,
    looks: createLooks(context.clock),
    numbers: createNumbers(mill, context.clock, settings),
    redaction: createRedaction(settings.redact),
    metrics: metrics(mill),
  }
  // Next.js takes the body of a Response as uncompressed, and removes its header content-encoding.
  const handleFetch = createHandler(board, access, { mayCompress: false })
  const handleNode = createHandler(board, access, { mayCompress: true })
  return {
    fetch: async (request, ...[given]) => handleFetch(request, contextFrom(given)),
    async node(request, response, third = {}) {
      // Express passes `next`.
      const given = typeof third === 'function' ? {} : third
      try {
        const asked = await webRequest(request, given.body ?? request.body)
        const answer = await handleNode(asked, contextFrom(given.context ?? request))
        await writeResponse(answer, response)
      } catch {
        // The client has gone, or sent what is no request, such as the method TRACE. Most callers do not
        // wait for the promise, so an error would end the process.
        if (!response.headersSent) response.writeHead(400)
        response.end()
      }
    },
  }

  function contextFrom(given: unknown): Context {
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- what the application passes in is what its `access` expects
    return given as Context
  }
}
