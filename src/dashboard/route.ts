import type { ClientContext } from '../core/contracts/client-context.ts'
import { isId } from '../core/id.ts'
import { InvalidOptionError } from '../errors.ts'
import type { DecisionOptions, Mill } from '../index.ts'
import type { Metrics } from '../metrics/index.ts'
import type { Viewer } from './access.ts'
import type { ResponseCache, CachedResponse, CacheOptions, ResponseData } from './response-cache.ts'
import type { StatsCache } from './stats-cache.ts'
import type { DashboardSettings } from './options.ts'
import type { Parameters } from './parameters.ts'
import type { NoStoredData, NoStoredValues } from './secrets/no-stored-values.ts'
import type { Redactor } from './secrets/redactor.ts'
import type { Redaction } from './secrets/redaction.ts'
import { HttpError } from './http-error.ts'

export type SharedSettings = Omit<DashboardSettings<never>, 'access'>

/** What all requests for one client share. */
export interface SharedContext extends Omit<RouteContext, 'redaction'> {
  readonly redactor: Redactor
}

/** The dependencies of a route, for one viewer. */
export interface RouteContext {
  readonly mill: Mill
  readonly settings: Omit<SharedSettings, 'redact'>
  readonly clientContext: ClientContext
  readonly cache: ResponseCache
  readonly statsCache: StatsCache
  readonly redaction: Redaction
  readonly metrics: Metrics
  /** Discards what was read before a change. With the id of an action, it does so only once. */
  expireCaches(action?: string): void
}

/** A request that has passed the access and origin checks. */
export interface Call {
  readonly viewer: Viewer
  /** Whether this viewer sees inputs, results, carries, attachments, notes, keys and groups. */
  readonly seesPayloads: boolean
  /** Whether the checks of the server are left out, because this viewer sees only a part of a fleet. */
  readonly hidesServer: boolean
  readonly parameters: Parameters
  /** The job id in the path; empty for other routes. */
  readonly id: string
}

/**
 * A route of the JSON API. A `cached` route shares its response between viewers with the same rights, and a
 * `read` route queries for one viewer. A `change` route writes, so it needs the level `operate`.
 */
export type Route = { readonly names: ParameterNames } & (
  | { readonly type: 'cached'; readonly handle: RouteHandler<CachedResponse> }
  | { readonly type: 'read' | 'change'; readonly handle: RouteHandler }
)

type RouteHandler<Result = object> = (call: Call, context: RouteContext) => Promise<Result>

/** The routes of one page, by method and name: `GET overview`. A job id in the path is `<id>`. */
export type Routes = Readonly<Record<string, Route>>

/** The parameters that a route accepts. Null leaves the check to its handler. */
type ParameterNames = readonly string[] | null

export function cachedRoute(names: ParameterNames, handle: RouteHandler<CachedResponse>): Route {
  return { type: 'cached', names, handle }
}

/** A cached route without parameters, so its key is constant. */
export function fixedRoute<T extends ResponseData>(
  options: CacheOptions,
  read: RouteHandler<T & NoInfer<NoStoredData<T>>>,
): Route {
  return cachedRoute([], (call, context) =>
    context.cache.get<T>(options, () => read(call, context)),
  )
}

export function readRoute<T extends object>(
  names: ParameterNames,
  handle: RouteHandler<T & NoInfer<NoStoredValues<T>>>,
): Route {
  return { type: 'read', names, handle }
}

export function changeRoute<T extends object>(
  names: ParameterNames,
  handle: RouteHandler<T & NoInfer<NoStoredValues<T>>>,
): Route {
  return { type: 'change', names, handle }
}

export function maySeePayloads({ level }: Viewer, { payloads }: RouteContext['settings']): boolean {
  return payloads === 'view' || payloads === level
}

/** Who makes a change, and why, for the journal. */
export function decisionFromRequest({ viewer, parameters }: Call): DecisionOptions {
  return { by: viewer.by ?? undefined, why: parameters.string('why') }
}

/** The id that a request has chosen for the job that it creates, so that a repeat creates none. */
export function chosenId({ parameters }: Call, name: string): string | undefined {
  const id = parameters.string(name)
  if (id === undefined || isId(id)) return id
  throw new InvalidOptionError(name, id, 'pass a ULID, or leave it out.')
}

/** Mounts from before the dashboard could delete must not get that right with an upgrade. */
export function checkMayDelete({ settings }: RouteContext): void {
  if (settings.allowDelete) return
  throw new HttpError(
    403,
    'DELETE_DISABLED',
    'Deleting is turned off. Pass allowDelete: true to dashboard(), or --allow-delete to the command.',
  )
}

/** The outcome would reveal whether a job has this key. */
export function checkMayUseKeys({ seesPayloads, parameters }: Call): void {
  if (seesPayloads || !(parameters.has('dedupKey') || parameters.has('group'))) return
  throw new HttpError(403, 'NO_PAYLOADS', 'You may not use keys and groups.')
}
