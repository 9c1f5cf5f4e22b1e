import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { runDetached } from '../../../core/async/run-detached.ts'
import { shareWithAllCopies } from '../../../core/copies.ts'
import { withoutPassword } from '../../../core/passwords.ts'
import { resolveVariable } from '../../../database/connect.ts'
import type { Database } from '../../../database/connect.ts'
import { InvalidOptionError } from '../../../errors.ts'
import { createConnection } from './connection.ts'
import type { Relay } from './connection.ts'

const relays = shareWithAllCopies('crashRelays', () => new Map<unknown, Relay>())

/**
 * Returns a loopback URL for your test server, through which `crashTest` sees your commits. Give it to
 * your application before that connects, and to `crashTest` as `database`. Outside a crash test it only forwards.
 */
export async function crashDatabase(url: string | undefined): Promise<string> {
  const parsed = checkUrl(url)
  const serverUrl = parsed.href
  for (const [known, relay] of relays)
    if (known === serverUrl || relay.serverUrl === serverUrl) return String(known)
  const host = parsed.hostname.replaceAll(/[[\]]/g, '')
  const port = Number(parsed.port || process.env['PGPORT'] || 5432)
  const relay: Relay = { serverUrl, connections: new Set(), activity: 0 }
  const listener = createServer({ noDelay: true }, (client) => {
    const server = runDetached(() => connect({ host, port, noDelay: true }))
    relay.connections.add(createConnection(client.unref(), server.unref(), relay))
  })
  await once(listener.listen(0, '127.0.0.1').unref(), 'listening')
  relay.port = Object(listener.address()).port
  parsed.host = `127.0.0.1:${relay.port}`
  relays.set(parsed.href, relay)
  return parsed.href
}

function checkUrl(url: unknown): URL {
  const invalid = (rule: string) => new InvalidOptionError('url', shown(url), rule)
  const needsTcp =
    'pass the TCP address of your test server, as in postgres://user:password@localhost:5432/test. Unix sockets and several hosts are not supported.'
  if (typeof url !== 'string' || !/^postgres(?:ql)?:/i.test(url) || !URL.canParse(url))
    throw invalid(needsTcp)
  const parsed = new URL(url)
  if (/^$|[%,]/.test(parsed.hostname) || /[?&](?:host|hostaddr|port)=/.test(parsed.search))
    throw invalid(needsTcp)
  if (/[?&]ssl(?:mode)?=(?!disable|false|0)/.test(parsed.search))
    throw invalid('crashDatabase() cannot read TLS. Use a test server with sslmode=disable.')
  return parsed
}

export function relayOf(database: Database): Relay {
  const url = resolveVariable(database)
  const relay = relays.get(url)
  if (relay !== undefined) return relay
  const rule =
    'pass the URL that `await crashDatabase(url)` has returned in this process. Call it in a setup file, not in a global setup.'
  throw new InvalidOptionError('database', shown(url), rule)
}

// An object, such as a pool, may contain a password.
function shown(url: unknown): unknown {
  return url === undefined ? url : withoutPassword(typeof url === 'string' ? url : typeof url)
}
