import { once } from 'node:events'
import { createServer } from 'node:http'
import { open } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { TimedRequest } from './requests.ts'

/** A dashboard behind `node:http`, with a client of its own. */
export interface ServedDashboard extends AsyncDisposable {
  /** Returns the parsed response. Rejects on an error status. */
  send(request: Pick<TimedRequest, 'route' | 'body'>): Promise<unknown>
  /** Drops all cached responses. */
  clearCache(): void
}

export async function serveDashboard(url: string): Promise<ServedDashboard> {
  const mill = await open(url, { migrate: 'check', logger: false })
  const fresh = () => dashboard(mill, { access: () => 'operate' })
  let board = fresh()
  const server = createServer((request, response) => void board.node(request, response))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const address = server.address()
  const port = typeof address === 'object' ? address?.port : undefined
  return {
    async send({ route, body }) {
      const response = await fetch(`http://127.0.0.1:${port}/api/${route}`, {
        method: body === undefined ? 'GET' : 'POST',
        headers: { 'content-type': 'application/json' },
        body: body === undefined ? null : JSON.stringify(body),
      })
      if (response.ok) return response.json()
      throw new Error(`${route} responded with ${response.status}: ${await response.text()}`)
    },
    clearCache() {
      board = fresh()
    },
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      server.close()
      await mill.close()
    },
  }
}
