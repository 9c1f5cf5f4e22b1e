import { hasMistypedColon, withoutPassword } from '../../core/passwords.ts'
import { InvalidOptionError } from '../../errors.ts'

/**
 * Works on connection URLs as strings. Libraries disagree about what a URL may contain, and the URL
 * class rejects several hosts (`postgres://a:5432,b:5432/app`), so the rest of the URL stays as it
 * is.
 */

/**
 * Returns one URL for each host. Several hosts are for failover: Millrace uses the one that accepts
 * writes.
 */
export function urlsByHost(url: string): readonly string[] {
  const [, before = '', hosts = '', after = ''] = PARTS.exec(url) ?? []
  // After an unescaped # or /, what looks like several hosts is a password with a comma.
  if (!hosts.includes(',') || !hosts.split(',').every((host) => HOST.test(host))) return [url]
  requireWritable(parameterOf(url, 'target_session_attrs'))
  return hosts.split(',').map((host) => before + host + after)
}

/** Rejects settings that would choose a read-only server. */
export function requireWritable(attributes: string | undefined): void {
  if (attributes === undefined || WRITABLE.has(attributes)) return
  throw new InvalidOptionError(
    'target_session_attrs',
    attributes,
    'Millrace writes. Use read-write, primary or any, or omit it.',
  )
}

export function hasPassword(url: string): boolean {
  return /^[^/]*\/\/[^:/?#]*:[^/?#]+@/.test(url) || Boolean(parameterOf(url, 'password'))
}

export function parameterOf(url: string, name: string): string | undefined {
  const mark = url.indexOf('?')
  return new URLSearchParams(mark === -1 ? '' : url.slice(mark + 1)).get(name) ?? undefined
}

/**
 * Whether a driver would take part of the password for the user, the host, the database or another parameter, which its errors
 * quote. Such a URL is not rejected, because a database name may contain an @.
 */
export function hasMisplacedPassword(url: string): boolean {
  const [, before = '', , after = ''] = PARTS.exec(url) ?? []
  const rest = url
    .slice(before.length)
    .replace(/\?.*/s, (query) => query.replaceAll(/(?:^\?|&)(?:ssl)?password=[^&]*/g, ''))
  if (hasMistypedColon(url) || /(?:password|pwd)\s*=/i.test(rest)) return true
  // An @ is common in the values of parameters, as in `user=app@server`.
  const hasStrayAt = after.replaceAll(/[?&][a-z_]+=[^&:]*/g, '').includes('@')
  return hasStrayAt && !withoutPassword(url).endsWith(after)
}

/** Throws like the URL parser if a # cuts off the password. What precedes it would be looked up as a host name. */
export function rejectCutPassword(url: string): void {
  if (/^[a-z]+:\/\/[^/?#]*#.*@/is.test(url))
    throw Object.assign(new TypeError('Invalid URL'), { code: 'ERR_INVALID_URL' })
}

// The user part ends at the last @ before the path, because passwords often contain an unescaped @.
const PARTS = /^([a-z]+:\/\/(?:[^/?#]*@)?)([^/?#]*)(.*)$/is

const HOST = /^(?:\[.*\]|[^:]*)(?::\d*)?$/

const WRITABLE: ReadonlySet<string> = new Set(['any', 'read-write', 'primary'])
