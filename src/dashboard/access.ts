/** The access level that the dashboard grants a request. A `Response` is sent unchanged. */
export type Access =
  | 'none'
  | 'view'
  | 'operate'
  | { readonly level: 'view' | 'operate'; readonly by: string }
  | Response

/** The type of the dashboard's `access` option: a function that authorises each request. */
export type AccessCheck<Context> = (request: Request, context: Context) => Access | Promise<Access>

/** A person or program with access to the dashboard. */
export interface Viewer {
  readonly level: 'view' | 'operate'
  /** Recorded with each change. */
  readonly by: string | null
}

/**
 * Parses the result of the `access` option. Returns undefined for no access. Throws `TypeError` for an
 * invalid result, such as `{ level: 'operate', by: undefined }`.
 */
export function parseAccess(access: unknown): Viewer | Response | undefined {
  if (access === 'none') return undefined
  if (access === 'view' || access === 'operate') return { level: access, by: null }
  if (isResponse(access)) return access
  if (typeof access === 'object' && access !== null && 'level' in access && 'by' in access) {
    const { level, by } = access
    if ((level === 'view' || level === 'operate') && typeof by === 'string') return { level, by }
  }
  throw new TypeError(
    "access() must return 'none', 'view', 'operate', { level, by: string } or a Response",
  )
}

/** Frameworks replace the global class, so `instanceof` is not enough. */
function isResponse(value: unknown): value is Response {
  return (
    value instanceof Response ||
    (typeof value === 'object' && value !== null && 'arrayBuffer' in value && 'headers' in value)
  )
}
