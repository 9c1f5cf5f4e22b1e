import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { Socket } from 'node:net'
import { Client } from 'pg'
import { median } from '../median.ts'
import { pgBouncerVersion, startPgBouncer } from '../../test/support/pgbouncer.ts'
import { proxyTo } from '../../test/support/proxy.ts'
import type { Variant } from './case.ts'

/** How the clients of a measurement reach the server. */
export interface Route extends AsyncDisposable {
  readonly url: string
  /** Measured through the idle proxy. Timers fire late, so it is longer than the nominal one. */
  readonly roundTripMs: number | null
}

const SOCKET_CHANNELS = ['net.client.socket', 'net.server.socket']

export async function openRoute(url: string, route: Variant['route']): Promise<Route> {
  if (route === undefined) return { url, roundTripMs: null, [Symbol.asyncDispose]: async () => {} }
  if (typeof route === 'string') {
    const settings = poolerSettings(route === 'pgbouncer-prepared', pgBouncerVersion())
    const pooler = await startPgBouncer(url, { mode: 'transaction', settings })
    return {
      url: pooler.url,
      roundTripMs: null,
      [Symbol.asyncDispose]: pooler[Symbol.asyncDispose],
    }
  }
  for (const channel of SOCKET_CHANNELS) subscribe(channel, disableNagle)
  const proxy = await proxyTo(url)
  proxy.delay(route / 2)
  return {
    url: proxy.url,
    roundTripMs: await timeStatement(proxy.url, 'select'),
    async [Symbol.asyncDispose]() {
      for (const channel of SOCKET_CHANNELS) unsubscribe(channel, disableNagle)
      await proxy.close()
    },
  }
}

/** The default of `max_prepared_statements` depends on the version, and old versions reject the setting. */
export function poolerSettings(
  isPrepared: boolean,
  version: ReturnType<typeof pgBouncerVersion>,
): Record<string, string> {
  const [major, minor] = version ?? [0, 0]
  if (major > 1 || minor >= 21) return { max_prepared_statements: isPrepared ? '200' : '0' }
  if (!isPrepared) return {}
  throw new Error(
    `prepared statements need PgBouncer 1.21 or later, found ${version?.join('.') ?? 'none'}: put such a version first in PATH`,
  )
}

// Otherwise the proxy holds a second small write until the first is acknowledged, for up to 40 ms.
function disableNagle(message: unknown): void {
  const hasSocket = typeof message === 'object' && message !== null && 'socket' in message
  if (hasSocket && message.socket instanceof Socket) message.socket.setNoDelay(true)
}

/** The median time of a statement on a new connection, in milliseconds. */
export async function timeStatement(url: string, text: string): Promise<number> {
  const client = new Client({ connectionString: url })
  client.on('error', () => {})
  await client.connect()
  const times: number[] = []
  while (times.length < 9) {
    const start = performance.now()
    await client.query(text)
    times.push(performance.now() - start)
  }
  await client.end()
  return median(times)
}
