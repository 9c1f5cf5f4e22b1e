import { once } from 'node:events'
import { mkdir } from 'node:fs/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { serve } from '@hono/node-server'
import { build } from 'esbuild'
import { open } from 'millrace'
import { createHandlers } from './answer.ts'
import { createApp } from './app.ts'
import { createModel } from './model.ts'
import { refund, track } from './tools.ts'

// Replace the stub with your provider's model.
const model = createModel((signal) => pause(200, undefined, { signal }))
const handlers = createHandlers({ model, tools: { refund, track } })

await build({
  entryPoints: ['page.tsx'],
  outdir: 'dist',
  format: 'esm',
  bundle: true,
  minify: true,
})
await mkdir('data', { recursive: true })
// Only one process can open an embedded database, so this one is both web server and worker.
await using mill = await open('./data/database', {
  maxPayload: 4_000_000, // a job's input is the whole chat, including its pictures
})
const streams = new AbortController()

const port = Number(process.env['PORT'] ?? 3000)
const { fetch } = createApp(mill, streams.signal)
const server = serve({ fetch, port, hostname: '127.0.0.1' }, (address) => {
  console.log(`Open http://127.0.0.1:${address.port} (process ${process.pid})`)
})

// A step that needs longer than the grace period is repeated after the restart.
await mill.work(handlers, { grace: '3s' })
streams.abort() // only now, so that readers get the output of the grace period
await once(server.close(), 'close') // requests in progress still need the client
