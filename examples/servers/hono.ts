import { once } from 'node:events'
import { serve } from '@hono/node-server'
import { Hono } from 'hono'
import { handlers, mill, pool, Signup, signUp } from './signup.ts'

const port = Number(process.env['PORT'] ?? 3000)

const app = new Hono()
app.post('/signup', async (c) => {
  const user = Signup.safeParse(await c.req.json().catch(() => null))
  if (!user.success) return c.json(user.error.issues, 400)
  const job = await signUp(user.data)
  return job === null ? c.body(null, 409) : c.json({ id: job.id }, 202)
})

const server = serve({ fetch: app.fetch, port, hostname: '127.0.0.1' }, (address) => {
  console.log(`http://127.0.0.1:${address.port}`)
})

await mill.work(handlers)
await once(server.close(), 'close') // requests in progress still need the client
await mill.close()
await pool.end()
