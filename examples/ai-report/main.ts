import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { serve } from '@hono/node-server'
import { open } from 'millrace'
import { createApp } from './app.ts'
import { handlers } from './report.ts'

await mkdir('data/published', { recursive: true })
// Only one process can open an embedded database, so this one is both web server and worker.
await using mill = await open('./data/database')
const streams = new AbortController()

const port = Number(process.env['PORT'] ?? 3000)
const { fetch } = createApp(mill, streams.signal)
const server = serve({ fetch, port, hostname: '127.0.0.1' }, (address) => {
  console.log(`Open http://127.0.0.1:${address.port} (process ${process.pid})`)
})

// A step that needs longer than the grace period is repeated after the restart.
await mill.work(handlers, { grace: '8s' })
streams.abort() // only now, so that readers get the output of the grace period
await once(server.close(), 'close') // requests in progress still need the client
