import fastify from 'fastify'
import { shutdownSignal } from 'millrace'
import { handlers, mill, pool, Signup, signUp } from './signup.ts'

const port = Number(process.env['PORT'] ?? 3000)

const app = fastify()
app.post('/signup', async (request, reply) => {
  const user = Signup.safeParse(request.body)
  if (!user.success) return reply.code(400).send(user.error.issues)
  const job = await signUp(user.data)
  return job === null ? reply.code(409).send() : reply.code(202).send({ id: job.id })
})

app.addHook('onReady', () => mill.worker().use(handlers).start())
app.addHook('onClose', async () => {
  await mill.close() // stops the worker first
  await pool.end()
})
shutdownSignal().addEventListener('abort', () => void app.close())

console.log(await app.listen({ port, host: '127.0.0.1' }))
