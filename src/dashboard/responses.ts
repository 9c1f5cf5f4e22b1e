import type { ErrorResponse } from './api-types/requests.ts'
import { ConflictError } from './http-error.ts'
import type { HttpError } from './http-error.ts'
import type { Target } from './target.ts'

const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self' data:",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ')

const HEADERS = {
  'content-security-policy': POLICY,
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  // Other sites cannot load a response, not even as a script or an image.
  'cross-origin-resource-policy': 'same-origin',
}

/** Adds the headers that every response has. */
export function withSecurityHeaders(response: Response): Response {
  for (const [name, value] of Object.entries(HEADERS)) response.headers.set(name, value)
  if (!response.headers.has('cache-control')) response.headers.set('cache-control', 'no-store')
  return response
}

/** `text` must be JSON. */
export function jsonResponse(
  text: string,
  { status = 200, headers = {} }: JsonResponseOptions = {},
): Response {
  const type = { 'content-type': 'application/json; charset=utf-8' }
  return new Response(text, { status, headers: { ...headers, ...type } })
}

export interface JsonResponseOptions {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
}

/** API errors are sent as JSON, all others as plain text. */
export function errorResponse(error: HttpError, target: Target): Response {
  const { status, code, message } = error
  const headers = status === 503 ? { 'retry-after': '5' } : {}
  if (target.type === 'api' || target.type === 'unknown') {
    const current = error instanceof ConflictError ? error.current : undefined
    const body: ErrorResponse = { error: { code, message, ...(current && { current }) } }
    return jsonResponse(JSON.stringify(body), { status, headers })
  }
  const type = { 'content-type': 'text/plain; charset=utf-8' }
  return new Response(`${message}\n`, { status, headers: { ...headers, ...type } })
}
