// oxlint-disable oxc/no-async-endpoint-handlers -- Express 5 handles rejected promises
import { once } from 'node:events'
import express from 'express'
import { handlers, mill, pool, Signup, signUp } from './signup.ts'

const port = Number(process.env['PORT'] ?? 3000)

const app = express()
app.post('/signup', express.json(), async (request, response) => {
  const user = Signup.safeParse(request.body)
  if (!user.success) return response.status(400).json(user.error.issues)
  const job = await signUp(user.data)
  return job === null ? response.sendStatus(409) : response.status(202).json({ id: job.id })
})

const server = app.listen(port, '127.0.0.1')
await once(server, 'listening')
const address = server.address()
if (typeof address === 'object') console.log(`http://127.0.0.1:${address?.port}`)

await mill.work(handlers)
await once(server.close(), 'close') // requests in progress still need the client
await mill.close()
await pool.end()
