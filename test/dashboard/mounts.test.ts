// @module-tag slow
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import type { RequestListener } from 'node:http'
import express from 'express'
import { defineJob, open } from 'millrace'
import type { Mill } from 'millrace'
import { dashboard } from 'millrace/dashboard'
import type { Dashboard } from 'millrace/dashboard'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { closeServers, forward, serve, SERVERS } from './servers.ts'

const job = defineJob('mounted')

let mill: Mill
let board: Dashboard<unknown>

beforeAll(async () => {
  mill = await open('memory:', { logger: false })
  board = dashboard(mill, { access: () => 'operate' })
})
afterAll(async () => {
  closeServers()
  await mill.close()
})

/** Forwards requests to the addresses in turn, and replaces the path prefix. */
function proxy(to: readonly string[], [from, path]: readonly [string, string]): RequestListener {
  let turn = 0
  return (request, response) => {
    const target = to[turn % to.length] ?? ''
    turn += 1
    const url = `${target}${(request.url ?? '/').replace(from, path)}`
    forward(request, response, url)
  }
}

/** What a browser does: opens the page, loads its script, and finds the API beside it. */
async function assertUsable(address: string): Promise<void> {
  const page = await fetch(address, { headers: { accept: 'text/html' } })
  expect(page.status).toBe(200)
  const [, source = ''] = /<script[^>]* src="([^"]+)"/.exec(await page.text()) ?? []
  const script = new URL(source, address)
  const loaded = await fetch(script)
  expect(loaded.headers.get('content-type')).toContain('text/javascript')
  expect((await loaded.text()).length).toBeGreaterThan(1_000)

  const api = new URL('../api/', script)
  expect(await (await fetch(new URL('session', api))).json()).toMatchObject({ level: 'operate' })
  const { id } = await mill.enqueue(job)
  const headers = {
    'content-type': 'application/json',
    origin: new URL(address).origin,
  }
  const body = JSON.stringify({ ids: [id] })
  const changed = await fetch(new URL('jobs/cancel', api), { method: 'POST', headers, body })
  expect(await changed.json()).toMatchObject({ applied: 1 })
}

test.each(Object.entries(SERVERS))(
  '%s serves it, with and without the slash',
  async (_name, start) => {
    const address = await start(board)
    await assertUsable(`${address}/admin/jobs`)
    await assertUsable(`${address}/admin/jobs/`)
  },
)

test('board.node compresses the script, and board.fetch leaves that to the framework', async () => {
  const address = await serve(
    createServer((request, response) => void board.node(request, response)),
  )
  const [, source = ''] =
    /<script[^>]* src="([^"]+)"/.exec(await (await fetch(address)).text()) ?? []
  const request = new Request(new URL(source, address), { headers: { 'accept-encoding': 'gzip' } })
  const [compressed, plain] = await Promise.all([fetch(request), board.fetch(request)])
  expect(compressed.headers.get('content-encoding')).toBe('gzip')
  expect(plain.headers.get('content-encoding')).toBeNull()
  expect(await plain.text()).toBe(await compressed.text())
})

test('a proxy may replace the path', async () => {
  const inner = await serve(createServer((request, response) => void board.node(request, response)))
  const outer = await serve(createServer(proxy([`${inner}/deep/jobs`], ['/ops/jobs', ''])))
  await assertUsable(`${outer}/ops/jobs/`)
  await assertUsable(`${outer}/ops/jobs`)
})

test('two processes behind a proxy that alternates need no session', async () => {
  const other = dashboard(mill, { access: () => 'operate' })
  const servers = [board, other].map((each) =>
    serve(createServer((request, response) => void each.node(request, response))),
  )
  const outer = await serve(createServer(proxy(await Promise.all(servers), ['', ''])))
  for (let turn = 0; turn < 10; turn += 1) await assertUsable(`${outer}/jobs`)
})

test('a body over 1 MB is rejected, and the connection stays open', async () => {
  const address = await serve(
    createServer((request, response) => void board.node(request, response)),
  )
  const body = JSON.stringify({ ids: ['x'.repeat(1_100_000)] })
  const headers = { 'content-type': 'application/json' }
  const upstream = await fetch(`${address}/api/jobs/retry`, { method: 'POST', headers, body })
  expect(upstream.status).toBe(413)
})

test('a client that disconnects and an unsupported method do no harm', async () => {
  const outcomes: Promise<void>[] = []
  const address = await serve(
    createServer((request, response) => void outcomes.push(board.node(request, response))),
  )
  const { port } = new URL(address)
  const gone = connect(Number(port), '127.0.0.1')
  gone.write('POST /api/jobs/retry HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\n{')
  await expect.poll(() => outcomes.length).toBe(1)
  gone.destroy()
  const strange = connect(Number(port), '127.0.0.1')
  strange.end('TRACE / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n')
  expect(await text(strange)).toMatch(/^HTTP\/1.1 400/)
  expect(await Promise.all(outcomes)).toEqual([undefined, undefined])
})

test('the user set by Express middleware is passed to access', async () => {
  const app = express()
  app.use((request, _response, next) => {
    Object.assign(request, { user: { name: 'ada' } })
    next()
  })
  const named = dashboard<{ user?: { name: string } }>(mill, {
    access: (_request, { user }) => (user ? { level: 'view', by: user.name } : 'none'),
  })
  app.use('/jobs', named.node)
  const address = await serve(createServer(app))
  const session = await fetch(`${address}/jobs/api/session`)
  expect(await session.json()).toMatchObject({ by: 'ada', level: 'view' })
})
