import { cpSync, mkdtempSync, rmSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import type { RequestListener } from 'node:http'
import { createRequire } from 'node:module'
import { createServer } from 'node:net'
import type { Server, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { run } from '../support/application.ts'
import { isOutage } from './default-breaker.ts'

// Each client makes a real request to a local server. breaker-defaults.test.ts has the shapes of these errors.
const folder = mkdtempSync(join(tmpdir(), 'millrace-clients-'))
const load = createRequire(join(folder, 'package.json'))
const HOST = '127.0.0.1'

beforeAll(() => {
  cpSync(new URL('clients', import.meta.url), folder, { recursive: true })
  const flags = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund']
  run('npm', ['ci', ...flags], { cwd: folder })
})
afterAll(() => rmSync(folder, { recursive: true }))

async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket.on('error', () => undefined)))
  await new Promise<void>((resolve) => server.listen(0, HOST, resolve))
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  return Object(server.address()).port
}

async function closedPort(): Promise<number> {
  const server = createServer()
  const port = await listen(server)
  await new Promise((resolve) => server.close(resolve))
  return port
}

const tcp = (onSocket: (socket: Socket) => void) => () => listen(createServer(onSocket))
const http = (listener: RequestListener) => () => listen(createHttpServer(listener))
const respond = (status: number, body = '{}') =>
  http((_, response) => response.writeHead(status, { 'retry-after-ms': '1' }).end(body))
const cut = (headers: Record<string, string>, start: string | Buffer = '{"a":') =>
  http((request, response) => {
    request.resume().on('end', () => {
      response.writeHead(200, headers).write(start, () => response.socket?.end())
    })
  })

async function opensBreaker(request: Promise<unknown>): Promise<boolean> {
  const error = await request.then(
    () => expect.fail('the request succeeded'),
    (thrown: unknown) => thrown,
  )
  return isOutage(error)
}

/** Accepts everything, except that it has these replies to commands. Null closes the connection. */
const smtp = (replies: Readonly<Record<string, string | null>>) =>
  tcp((socket) => {
    const all: typeof replies = {
      EHLO: '250-local\r\n250 AUTH PLAIN',
      AUTH: '235 ok',
      DATA: '354 go',
      ...replies,
    }
    let isInData = false
    socket.write('220 local\r\n')
    const lines = createInterface(socket).on('error', () => undefined)
    lines.on('line', (line) => {
      if (isInData && line !== '.') return
      const command = line.slice(0, 4)
      const { [command]: reply = '250 ok' } = all
      isInData = command === 'DATA' && reply === '354 go'
      if (reply === null) socket.end()
      else socket.write(`${reply}\r\n`)
    })
  })

function sendMail(port: number, options: object): Promise<unknown> {
  const auth = { user: 'shop', pass: 'test' }
  const transport = load('nodemailer').createTransport({ host: HOST, port, auth, ...options })
  onTestFinished(() => transport.close())
  return transport.sendMail({ from: 'shop@example.com', to: 'ada@example.com', text: 'hello' })
}

describe('nodemailer', () => {
  describe.each([false, true])('pool: %s', (pool) => {
    test.each([
      ['a refused connection', true, closedPort, {}],
      ['a reset', true, tcp((socket) => socket.resetAndDestroy()), {}],
      ['a close before the greeting', true, tcp((socket) => socket.end()), {}],
      ['a close in the TLS handshake', true, tcp((socket) => socket.end()), { secure: true }],
      ['a close after the message', true, smtp({ '.': null }), {}],
      ['no greeting', true, tcp(() => undefined), { greetingTimeout: 50 }],
      ['the greeting 421', true, tcp((socket) => socket.end('421 busy\r\n')), {}],
      ['421 for the sender', true, smtp({ MAIL: '421 shutting down' }), {}],
      ['421 for the recipient', true, smtp({ RCPT: '421 shutting down' }), {}],
      ['the greeting 554', false, tcp((socket) => socket.end('554 blocked')), {}],
      ['a rejected recipient', false, smtp({ RCPT: '550 no such user' }), {}],
      ['a full mailbox', false, smtp({ RCPT: '452 over quota' }), {}],
      ['a rejected message', false, smtp({ '.': '554 spam' }), {}],
      ['a wrong password', false, smtp({ AUTH: '535 no' }), {}],
      ['TLS on a plain port', false, smtp({}), { secure: true }],
    ])('%s is an outage: %s', async (_title, expected, start, options) => {
      expect(await opensBreaker(sendMail(await start(), { pool, ...options }))).toBe(expected)
    })
  })
})

const PATH = '/test.Shop/Order'
const same = (bytes: Buffer): Buffer => bytes

/** Null: it never responds. */
function listenGrpc(code: number | null): Promise<number> {
  const { Server: GrpcServer, ServerCredentials } = load('@grpc/grpc-js')
  const server = new GrpcServer()
  const handler = (_call: unknown, reply: (status: object) => void): void => {
    if (code !== null) reply({ code, details: 'failed' })
  }
  server.register(PATH, handler, same, same, 'unary')
  onTestFinished(() => server.forceShutdown())
  return new Promise((resolve, reject) => {
    server.bindAsync(
      `${HOST}:0`,
      ServerCredentials.createInsecure(),
      (error: Error | null, port: number) => (error === null ? resolve(port) : reject(error)),
    )
  })
}

function callGrpc(port: number, timeoutMs: number): Promise<unknown> {
  const { Client, credentials } = load('@grpc/grpc-js')
  const options = { 'grpc.enable_http_proxy': 0 }
  const client = new Client(`ipv4:${HOST}:${port}`, credentials.createInsecure(), options)
  onTestFinished(() => client.close())
  return new Promise((resolve, reject) => {
    const deadline = Date.now() + timeoutMs
    client.makeUnaryRequest(
      PATH,
      same,
      same,
      Buffer.alloc(0),
      { deadline },
      (error: Error | null) => (error === null ? resolve(undefined) : reject(error)),
    )
  })
}

describe('gRPC', () => {
  test.each([
    ['a refused connection', true, closedPort, 60_000],
    ['a reset', true, tcp((socket) => socket.resetAndDestroy()), 60_000],
    ['UNAVAILABLE', true, () => listenGrpc(14), 60_000],
    ['a missed deadline', true, () => listenGrpc(null), 100],
    ['INVALID_ARGUMENT', false, () => listenGrpc(3), 60_000],
    ['NOT_FOUND', false, () => listenGrpc(5), 60_000],
    ['RESOURCE_EXHAUSTED', false, () => listenGrpc(8), 60_000],
    ['INTERNAL', false, () => listenGrpc(13), 60_000],
  ])('%s is an outage: %s', async (_title, expected, start, timeoutMs) => {
    expect(await opensBreaker(callGrpc(await start(), timeoutMs))).toBe(expected)
  })
})

describe.each([undefined, 0])('the AI SDK with maxRetries: %s', (maxRetries) => {
  test.each([
    ['a refused connection', true, closedPort],
    ['a cut body', true, cut({ 'content-length': '100' })],
    ['503', true, respond(503)],
    ['529', true, respond(529)],
    ['400', false, respond(400)],
    ['429', false, respond(429)],
    ['500', false, respond(500)],
  ])('%s is an outage: %s', async (_title, expected, start) => {
    const options = { name: 'local', baseURL: `http://${HOST}:${await start()}` }
    const model = load('@ai-sdk/openai-compatible').createOpenAICompatible(options)('model')
    const request = load('ai').generateText({ model, prompt: 'hello', maxRetries })
    expect(await opensBreaker(request)).toBe(expected)
  })
})

const STRICT_JSON = { responseType: 'json', transitional: { silentJSONParsing: false } }
const GZIP_START = gzipSync('{"a":1}').subarray(0, 14)

describe.each<[string, (url: string) => Promise<unknown>]>([
  ['axios', (url) => load('axios').get(url, { proxy: false, ...STRICT_JSON })],
  [
    'got',
    (url) =>
      load('got')
        .default(url, { retry: { limit: 0 } })
        .json(),
  ],
  ['fetch', async (url) => (await fetch(url)).json()],
])('%s', (_name, get) => {
  test.each([
    ['a cut body with a length', true, cut({ 'content-length': '100' })],
    ['the same without keep-alive', true, cut({ 'content-length': '100', connection: 'close' })],
    ['a cut body in chunks', true, cut({})],
    ['a cut compressed body', true, cut({ 'content-encoding': 'gzip' }, GZIP_START)],
    ['a whole body that is not JSON', false, respond(200, '{"a":')],
  ])('%s is an outage: %s', async (_title, expected, start) => {
    expect(await opensBreaker(get(`http://${HOST}:${await start()}`))).toBe(expected)
  })
})

test("a body above axios's maxContentLength is no outage", async () => {
  const url = `http://${HOST}:${await respond(200, 'x'.repeat(100))()}`
  const request = load('axios').get(url, { proxy: false, maxContentLength: 10 })
  expect(await opensBreaker(request)).toBe(false)
})
