import { hasPassword } from '../connection-url.ts'
import { hasMethod, property } from '../property.ts'

type ClientClass = new (config: object) => object

/**
 * Replaces the URL in a configuration with its parts, because a URL would override Millrace's
 * settings. A client that never connects does the parsing. Importing `pg-connection-string` could
 * load another version than the one `pg` uses, and versions differ in how they verify certificates.
 */
export function expandUrl(Client: ClientClass, config: object, url: string): object {
  // A `stream` function is called by the constructor, and may open a socket.
  const client = new Client({ ...config, stream: undefined, ssl: NOT_IN_URL })
  const parameters = property(client, 'connectionParameters')
  const parts = Object.entries(parameters ?? {}).filter(
    ([, value]) => value !== undefined && value !== NOT_IN_URL,
  )
  return {
    ...config,
    ...Object.fromEntries(parts),
    // node-postgres would discard a configured password even if the URL has none.
    ...(hasPassword(url) ? { password: property(parameters, 'password') } : {}),
    connectionString: undefined,
  }
}

// Distinguishes `sslmode=disable` from the default, which must not override the `ssl` of a
// subclass.
const NOT_IN_URL: object = {}

/**
 * The `pg.Client` that a class is or extends; the constructor of a subclass may have side effects.
 * Undefined for other classes, such as the client of pg-native.
 */
export function baseClientOf(Client: unknown): ClientClass | undefined {
  if (!isPgClient(Client)) return undefined
  return baseClientOf(Object.getPrototypeOf(Client)) ?? Client
}

function isPgClient(value: unknown): value is ClientClass {
  return hasMethod(property(value, 'prototype'), 'getStartupConf')
}

/** node-postgres throws an uncaught exception in the handshake for `ssl=require` or `ssl=false`. */
export function checkSslValue(ssl: unknown): void {
  if (typeof ssl === 'string' && ssl !== '') throw new TypeError(`invalid ssl value "${ssl}"`)
}
