import { createHash, randomUUID } from 'node:crypto'
import { serveStatic } from '@hono/node-server/serve-static'
import { createUIMessageStreamResponse, safeValidateUIMessages } from 'ai'
import { Hono } from 'hono'
import type { Context } from 'hono'
import { getCookie, setCookie } from 'hono/cookie'
import { csrf } from 'hono/csrf'
import { InvalidInputError, PayloadTooLargeError } from 'millrace'
import type { Mill } from 'millrace'
import { z } from 'zod'
import { answer, readAnswer } from './answer.ts'
import type { Message } from './answer.ts'

const Body = z.object({ id: z.string(), messages: z.unknown() })

export function createApp(mill: Mill, shutdown: AbortSignal): Hono {
  async function latestJob(c: Context) {
    const filter = { kind: answer, dedupKey: chatOf(c) }
    const { items } = await mill.jobs.list(filter, { order: 'newest', limit: 1 }).page()
    return items.at(0)
  }

  function respond(c: Context, id: string): Response {
    const stream = readAnswer(mill, id, AbortSignal.any([c.req.raw.signal, shutdown]))
    // A page that reconnects on the same connection would keep a stopping server alive.
    return createUIMessageStreamResponse({ stream, headers: { connection: 'close' } })
  }

  const app = new Hono()
  app.use(csrf())

  app.post('/api/chat', async (c) => {
    const body = Body.safeParse(await c.req.json().catch(() => null)).data
    const parsed = await safeValidateUIMessages<Message>({ messages: body?.messages })
    if (!body || !parsed.success) return c.text('Send { id, messages }, as useChat does.', 400)
    const input = { chat: chatOf(c, body.id), messages: parsed.data }
    try {
      const { id, outcome } = await mill.enqueue(answer, input)
      return outcome === 'inserted' ? respond(c, id) : c.text('Another answer is in progress.', 409)
    } catch (error) {
      if (error instanceof InvalidInputError) return c.text('The message cannot be stored.', 400)
      if (!(error instanceof PayloadTooLargeError)) throw error
      return c.text('The chat is too large. Reload and send less, or start a new chat.', 413)
    }
  })

  // The latest job has the whole chat: its input is the history, and its output is the last answer.
  app.get('/api/chat/:id', async (c) => c.json((await latestJob(c))?.input.messages ?? []))
  app.get('/api/chat/:id/stream', async (c) => {
    const job = await latestJob(c)
    return job ? respond(c, job.id) : c.body(null, 204)
  })

  // A closed connection may be a reload, so stopping needs its own request.
  app.post('/api/chat/:id/stop', async (c) => {
    const job = await latestJob(c)
    if (job) await mill.jobs.cancel(job.id)
    return c.body(null, 204)
  })

  app.get('/', serveStatic({ path: 'index.html' }))
  app.get('/page.js', serveStatic({ root: 'dist' }))
  return app
}

/** A chat's key depends on its user, so nobody else finds it. Replace the cookie with your login. */
function chatOf(c: Context, id = c.req.param('id')): string {
  const user = getCookie(c, 'chat-session') || randomUUID()
  setCookie(c, 'chat-session', user, { httpOnly: true, sameSite: 'Lax' })
  return createHash('sha256')
    .update(JSON.stringify([user, id]))
    .digest('hex')
}
