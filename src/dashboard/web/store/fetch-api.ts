import type { ErrorResponse } from '../../api-types/requests.ts'
import { clock } from '../clock.ts'
import { ApiError } from './api-error.ts'
import type { ApiResult } from './api-error.ts'
import { member } from './member.ts'

interface FetchOptions {
  readonly etag?: string | null | undefined
  readonly body?: unknown
  readonly signal?: AbortSignal
  readonly timeoutMs?: number
}

/** The server reports a slow database after 5 s. */
const TIMEOUT_MS = 10_000
/** For actions, whose outcome is unknown after a timeout, and for large documents. */
export const LONG_TIMEOUT_MS = 60_000

/** Statuses with which a proxy rejects a request of a viewer who is signed in. */
const PROXY_REJECTIONS: ReadonlySet<number> = new Set([408, 413, 429])

// A reload would discard the text of an open dialog.
const SIGNED_OUT = 'you are signed out. Sign in again in another tab, and then try again here'

// The script is in `assets`, next to `api`, so the dashboard works under any path.
const API = new URL(/* @vite-ignore */ '../api/', import.meta.url)

let lastAction: string | null = null

/** Behind a load balancer, the next request may reach a process that has not seen the action. */
export function expireServerCaches(): void {
  lastAction = crypto.getRandomValues(new Uint32Array(2)).join('-')
}

/** Calls the API, with POST if there is a body. Rejects with an `ApiError`. */
export async function fetchApi<T>(path: string, options: FetchOptions = {}): Promise<ApiResult<T>> {
  const response = await send(path, options)
  const timeOf = (header: string): number | undefined =>
    Date.parse(response.headers.get(header) ?? '') || undefined
  const at = timeOf('millrace-at') ?? timeOf('date') ?? clock.now()
  const readAt = timeOf('millrace-read-at')
  if (response.status === 304) return { data: null, etag: options.etag ?? null, at, readAt }
  const json = await readJson(response)
  if (!response.ok) throw toApiError(response.status, json)
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- server and page are built together
  const data = json as T
  return { data, etag: response.headers.get('etag'), at, readAt }
}

async function send(path: string, options: FetchOptions): Promise<Response> {
  const { etag, body, signal, timeoutMs = TIMEOUT_MS } = options
  const headers: Record<string, string> = { accept: 'application/json' }
  if (typeof etag === 'string') headers['if-none-match'] = etag
  if (body !== undefined) headers['content-type'] = 'application/json'
  if (lastAction !== null) headers['millrace-last-action'] = lastAction
  const url = new URL(path, API)
  if (member !== null) url.searchParams.set('member', member)
  try {
    return await fetch(url, {
      method: body === undefined ? 'GET' : 'POST',
      headers,
      cache: 'no-store',
      // A redirect leads to a login page: the viewer is signed out.
      redirect: 'manual',
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      signal: withTimeout(signal, timeoutMs),
    })
  } catch (error) {
    if (signal?.aborted === true) throw error
    throw new ApiError('failed', 'NO_ANSWER', 'the dashboard server is not responding')
  }
}

/** `AbortSignal.any` holds its sources weakly, so a timeout among them may be collected before it fires. */
function withTimeout(signal: AbortSignal | undefined, timeoutMs: number): AbortSignal {
  const controller = new AbortController()
  for (const source of [signal, AbortSignal.timeout(timeoutMs)])
    source?.addEventListener('abort', () => controller.abort())
  return controller.signal
}

async function readJson(response: Response): Promise<unknown> {
  const { status } = response
  const isJson = response.headers.get('content-type')?.includes('json') === true
  if (isJson) {
    try {
      return await response.json()
    } catch {
      throw new ApiError('failed', 'NO_ANSWER', 'the response was truncated')
    }
  }
  if (status >= 500 || PROXY_REJECTIONS.has(status))
    throw new ApiError('failed', String(status), `a proxy responded with ${status}`)
  if (status === 403) throw new ApiError('no-access', 'NO_ACCESS', 'no access')
  throw new ApiError('signed-out', 'SIGNED_OUT', SIGNED_OUT)
}

function toApiError(status: number, json: unknown): ApiError {
  const { error } = (json ?? {}) as Partial<ErrorResponse>
  const code = error?.code ?? String(status)
  if (status === 401) return new ApiError('signed-out', code, SIGNED_OUT)
  if (code === 'NO_ACCESS') return new ApiError('no-access', code, 'no access')
  if (code === 'DATABASE') return new ApiError('failed', code, 'the database is not responding')
  const message = error?.message ?? `the server responded with ${status}`
  if (code === 'NO_PAYLOADS') return new ApiError('rejected', code, message)
  return Object.assign(new ApiError('failed', code, message), { current: error?.current })
}
