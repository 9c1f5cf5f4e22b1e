import { once } from 'node:events'
import { serve } from '@hono/node-server'
import { shutdownSignal } from 'millrace'
import { app } from './app.ts'
import { db, mill } from './db.ts'

const { HOST = '127.0.0.1', PORT = '3000' } = process.env
const server = serve({ fetch: app.fetch, hostname: HOST, port: Number(PORT) }, ({ port }) =>
  console.log(`Listening on http://${HOST}:${port}`),
)
await once(shutdownSignal(), 'abort')
// A page that polls would otherwise keep its connection, and so this process, alive.
server.prependListener('request', (_request, response) => response.setHeader('connection', 'close'))
await once(server.close(), 'close') // requests in progress still need the database
await Promise.all([mill.close(), db.$client.end()])
