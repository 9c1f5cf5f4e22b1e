import type { Fleet, Mill } from '../index.ts'
import { createFleetScrape, MAX_SCRAPE_WAIT_MS } from '../metrics/fleet-scrape.ts'
import { fleetContextOf, memberNames } from '../metrics/member-reader.ts'
import { createExporter } from '../metrics/metrics.ts'
import type { Viewer } from './access.ts'
import type { MembersResponse } from './api-types/overview.ts'
import { withTimeout } from './cached-query.ts'
import { authorize, NO_ACCESS, reportErrors, respondToViewer, staticResponse } from './handler.ts'
import type { Incoming, Responder } from './handler.ts'
import { HttpError } from './http-error.ts'
import { createMemberList, unavailable } from './member-list.ts'
import type { VisibleMembers } from './member-list.ts'
import type { FleetDashboardOptions } from './options.ts'
import { jsonResponse, withSecurityHeaders } from './responses.ts'
import { createRouteContext } from './route-context.ts'
import type { SharedContext, SharedSettings } from './route.ts'
import { ROUTE_NAMES } from './routes/routes.ts'
import { sessionResponse } from './routes/session-routes.ts'

const REFRESH_MS = 5_000
const PENDING_REFRESH_MS = 2_000
/** `access` may query the application's database. */
const MAX_CONCURRENT_CHECKS = 10

/**
 * Serves the list of members, and with `?member=` the dashboard of one. The name is not part of the path, where it
 * could be mistaken for a route or a part of the mount path.
 */
export function createFleetResponder<Context>(
  fleet: Fleet,
  settings: SharedSettings,
  access: FleetDashboardOptions<Context>['access'],
): Responder<Context> {
  const { clock, origin } = fleetContextOf(fleet)
  const changed = new Set<string>()
  const listMembers = createMemberList(fleet, settings, changed)
  const scrape = createFleetScrape(fleet, { targets: settings.targets })
  // A member that is removed or reopened loses its caches with its client.
  const routeContexts = new WeakMap<Mill, SharedContext>()

  async function respondForMember(
    incoming: Incoming,
    viewer: Viewer,
    name: string,
  ): Promise<Response> {
    const { type } = incoming.target
    // The page loads while its member is down, and then shows the error.
    if (type !== 'api' && type !== 'metrics') return staticResponse(incoming)
    const mill = await withTimeout(fleet.get(name), clock).catch((error: unknown) => {
      throw unavailable(error)
    })
    const routeContext =
      routeContexts.get(mill) ?? createRouteContext(mill, settings, () => changed.add(name))
    routeContexts.set(mill, routeContext)
    return reportErrors(routeContext.clientContext.origin, incoming.target, () =>
      respondToViewer(incoming, viewer, routeContext),
    )
  }

  async function respondForFleet(
    incoming: Incoming,
    viewer: Viewer,
    findVisible: () => Promise<VisibleMembers>,
  ): Promise<Response> {
    const { request, target } = incoming
    if (target.type === 'metrics') {
      const names = [...(await findVisible()).keys()]
      return createExporter(() => scrape(names, MAX_SCRAPE_WAIT_MS)).fetch(request)
    }
    if (target.type !== 'api') return staticResponse(incoming)
    if (target.name !== 'session' && target.name !== 'members') throw MEMBER_REQUIRED
    if (request.method !== 'GET' && request.method !== 'HEAD') return staticResponse(incoming)
    if (target.name === 'session')
      return jsonResponse(JSON.stringify(await sessionResponse(viewer, settings)))
    const { members, cachedAt } = await listMembers(await findVisible())
    const refresh = members.some(({ status }) => status === 'pending')
      ? PENDING_REFRESH_MS
      : REFRESH_MS
    const body: MembersResponse = { at: new Date(clock.now()).toISOString(), refresh, members }
    const readAt = new Date(Math.min(cachedAt, clock.now())).toISOString()
    return jsonResponse(JSON.stringify(body), { headers: { 'millrace-read-at': readAt } })
  }

  async function visibleMembers(request: Request, context: Context): Promise<VisibleMembers> {
    const names = memberNames(fleet)
    const visible = new Map<string, Viewer>()
    for (let at = 0; at < names.length; at += MAX_CONCURRENT_CHECKS) {
      const checks = names.slice(at, at + MAX_CONCURRENT_CHECKS).map(async (name) => {
        const viewer = await authorize(origin, () => access(request, context, name))
        // A response is not sent, because it may name the member.
        if (viewer !== undefined && 'level' in viewer) visible.set(name, viewer)
      })
      await Promise.all(checks)
    }
    return visible
  }

  return {
    origin,
    routeNames: new Set([...ROUTE_NAMES, 'members']),
    async respond(received, context) {
      const incoming = { ...received, isFleet: true }
      const { request, target } = incoming
      const name = new URL(request.url).searchParams.get('member') ?? undefined
      // A load balancer must keep the dashboard available while members are down.
      if (name === undefined && target.type === 'api' && target.name === 'health')
        return withSecurityHeaders(new Response(null))
      const viewer = await authorize(origin, () => access(request, context, name))
      if (viewer !== undefined && !('level' in viewer)) return viewer
      if (name !== undefined) {
        if (viewer === undefined || !memberNames(fleet).includes(name)) throw NO_MEMBER
        // The checks of the server name the roles and applications of other members.
        const isDoctor = target.type === 'api' && target.name === 'doctor'
        const visible = isDoctor ? await visibleMembers(request, context) : undefined
        const hidesServer =
          visible !== undefined && memberNames(fleet).some((each) => !visible.has(each))
        return withSecurityHeaders(
          await respondForMember({ ...incoming, hidesServer }, viewer, name),
        )
      }
      let visible: Promise<VisibleMembers> | undefined
      const findVisible = (): Promise<VisibleMembers> =>
        (visible ??= visibleMembers(request, context))
      // Whoever may see one member needs the page's files, and follows its link to the list.
      const [listViewer] = viewer === undefined ? (await findVisible()).values() : [viewer]
      if (listViewer === undefined) throw NO_ACCESS
      return withSecurityHeaders(await respondForFleet(incoming, listViewer, findVisible))
    },
  }
}

/** One response for both cases, so that it cannot confirm a guessed name. */
const NO_MEMBER = new HttpError(
  403,
  'NO_ACCESS',
  'This member does not exist, or you have no access to it.',
)
const MEMBER_REQUIRED = new HttpError(
  400,
  'INVALID_OPTION',
  'This is the dashboard of a fleet. Add ?member=<name> to the URL; api/members lists the names.',
)
