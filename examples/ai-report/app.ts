import { createHash, randomUUID } from 'node:crypto'
import { serveStatic } from '@hono/node-server/serve-static'
import { Hono } from 'hono'
import type { Context } from 'hono'
import { getCookie, setCookie } from 'hono/cookie'
import { csrf } from 'hono/csrf'
import {
  eventStreamResponse,
  StepFailedError,
  StepNotReachedError,
  WaitTimeoutError,
} from 'millrace'
import type { Mill } from 'millrace'
import { z } from 'zod'
import { report } from './report.ts'

const Form = z.object({ topic: z.string().trim().min(1).max(200) })

export function createApp(mill: Mill, signal: AbortSignal): Hono {
  const app = new Hono()
  app.use(csrf())

  app.post('/reports', async (c) => {
    const form = Form.safeParse(await c.req.parseBody())
    if (!form.success) return c.json(form.error.issues, 400)
    const { id } = await mill.enqueue(report, {
      owner: userOf(c),
      messages: [{ role: 'user', content: form.data.topic }],
    })
    return c.redirect(`/?report=${id}`, 303)
  })

  // A job's id is not a secret, so every route of a report checks its owner.
  app.use('/reports/:id/*', async (c, next) => {
    const job = await mill.jobs.get(report, c.req.param('id'))
    return job?.input.owner === userOf(c) ? next() : c.notFound()
  })

  app.get('/reports/:id/events', (c) =>
    eventStreamResponse(
      c.req.raw,
      (options) => mill.jobs.follow(report, c.req.param('id'), options),
      { signal },
    ),
  )

  app.post('/reports/:id/approval', async (c) => {
    const id = c.req.param('id')
    // Signals are stored, so an early one would approve text that is not written yet.
    try {
      await mill.jobs.waitForStep(id, 'request review', { timeout: '1s' })
    } catch (error) {
      if (!(error instanceof WaitTimeoutError || error instanceof StepNotReachedError)) throw error
      return c.text('The report is not ready.', 409)
    }
    await mill.signal(report, id, 'approved', undefined)
    // A signal is stored even if the wait has just timed out, so report what the workflow did.
    try {
      await mill.jobs.waitForStep(id, 'publish', { timeout: '5s' })
      return c.body(null, 204)
    } catch (error) {
      if (error instanceof WaitTimeoutError) return c.text('The outcome is not known yet.', 202)
      if (!(error instanceof StepNotReachedError || error instanceof StepFailedError)) throw error
      return c.text('The report has ended, and was not published.', 409)
    }
  })

  app.get('/published/:file{\\w+\\.txt}', serveStatic({ root: 'data' }))
  app.get('*', serveStatic({ root: 'public' }))
  return app
}

/** Replace this with your login. Here, each browser is a user. Jobs store only a hash of its cookie. */
function userOf(c: Context): string {
  const session = getCookie(c, 'report-session') || randomUUID()
  setCookie(c, 'report-session', session, { httpOnly: true, sameSite: 'Lax' })
  return createHash('sha256').update(session).digest('hex')
}
