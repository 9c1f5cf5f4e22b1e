import type { IncomingMessage } from 'node:http'
import { dashboard } from 'millrace/dashboard'
import { expect, test } from 'vitest'
import { setup } from '../../support/mill.ts'
import { useBrowser } from './fixture.ts'
import { serve } from './serve.ts'
import { charge } from './shop.ts'

const { open, onCleanup } = useBrowser()

test('a link to a job survives a form login, and so does a page whose session expires', async () => {
  const { mill, close } = await setup()
  onCleanup(close)
  const { id } = await mill.enqueue(charge, { order: 'ord_1', amount: 1 })
  const board = dashboard<IncomingMessage>(mill, {
    access(request, { headers }) {
      if (headers.cookie === 'user=ada') return 'operate'
      const { pathname, search } = new URL(request.url)
      const location = `/login?next=${encodeURIComponent(pathname + search)}`
      return new Response(null, { status: 302, headers: { location } })
    },
  })
  const server = await serve((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://localhost')
    const next = searchParams.get('next') ?? ''
    if (pathname === '/login') {
      // As in most logins, the form has its own URL, so a fragment is lost.
      response.setHeader('content-type', 'text/html')
      response.end(
        `<form method="post" action="/session?next=${encodeURIComponent(next)}"><button>Log in`,
      )
    } else if (pathname === '/session')
      response.writeHead(303, { 'set-cookie': 'user=ada', location: next }).end()
    else void board.node(request, response)
  })
  onCleanup(server.close)

  const link = `${server.origin}/admin/jobs?page=jobs&id=${id}&utm_source=alert`
  const page = await open(link)
  async function logIn(): Promise<void> {
    await page.getByRole('button', { name: 'Log in' }).click()
    await page.getByText('ord_1').waitFor()
    expect(page.url()).toBe(link)
    expect(await page.getByRole('alert').count()).toBe(0)
  }
  await logIn()

  await page.context().clearCookies()
  // Switching it off and on reads everything again.
  await page.getByRole('switch', { name: 'Auto-refresh' }).dblclick()
  await page.getByText('You are signed out.').waitFor()
  await page.getByRole('link', { name: 'Sign in' }).click()
  await logIn()
})
