import { Signup, welcome } from '@shop/jobs'
import fastify from 'fastify'
import { open, shutdownSignal } from 'millrace'

const mill = await open({ env: 'DATABASE_URL' })

const app = fastify()
app.post('/signup', async (request, reply) => {
  const user = Signup.safeParse(request.body)
  if (!user.success) return reply.code(400).send(user.error.issues)
  const { id } = await mill.enqueue(welcome, user.data)
  return reply.code(202).send({ id })
})
app.addHook('onClose', () => mill.close())
shutdownSignal().addEventListener('abort', () => void app.close())

const port = Number(process.env['PORT'] ?? 3000)
console.log(await app.listen({ port, host: '127.0.0.1' }))
