import { HttpError } from './http-error.ts'

/**
 * Rejects requests that a page of another site sent with the cookies or the password of a viewer.
 *
 * - The content type: a page may send `application/json` to another site only after a preflight
 *   request, which the dashboard does not allow.
 * - `Sec-Fetch-Site`, which no page can set. Browsers leave it out on plain HTTP outside of loopback.
 * - Then `Origin`, which has the host of the page.
 *
 * No token, cookie or session is needed, so several processes behind a load balancer agree.
 */
export function checkSameSite(headers: Headers, host: string): void {
  const type = headers.get('content-type') ?? ''
  if (!/^application\/json\s*(?:;|$)/i.test(type)) {
    throw crossSite(`content-type is "${type.slice(0, 100)}". Send application/json.`)
  }
  const site = headers.get('sec-fetch-site')
  if (site !== null) {
    if (site === 'same-origin') return
    throw crossSite(`the request comes from another site (sec-fetch-site: ${site.slice(0, 20)}).`)
  }
  const origin = headers.get('origin')
  if (origin === null || isOwn(origin, headers, host)) return
  throw crossSite(
    `the request comes from ${origin.slice(0, 100)}, and the dashboard is at ${host}. A proxy in between must forward the Host header, or set X-Forwarded-Host.`,
  )
}

function isOwn(origin: string, headers: Headers, host: string): boolean {
  // Sandboxed pages send the string `null`.
  if (!URL.canParse(origin)) return false
  // A page cannot set X-Forwarded-Host for another site without a preflight request.
  const forwarded = headers.get('x-forwarded-host')?.split(',') ?? []
  const hosts = [host, ...forwarded].map((each) => each.trim().toLowerCase())
  return hosts.includes(new URL(origin).host)
}

function crossSite(message: string): HttpError {
  return new HttpError(403, 'CROSS_SITE', message)
}
