import { once } from 'node:events'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { millrace, startMillrace } from '../support/command-line.ts'
import { freshNamespace } from './namespace.ts'
import type { TestNamespace } from './namespace.ts'

let namespace: TestNamespace

beforeAll(async () => {
  namespace = await freshNamespace()
})

const running: ReturnType<typeof startMillrace>[] = []
afterAll(() => {
  for (const child of running) child.kill()
})

async function start(args: readonly string[], password = ''): Promise<URL> {
  const env = password === '' ? {} : { MILLRACE_DASHBOARD_PASSWORD: password }
  const child = startMillrace(['dashboard', ...namespace.args, ...args], { env })
  running.push(child)
  for await (const line of createInterface(child.stdout)) {
    const [, address] = /^Dashboard of database \S+, schema \S+: (\S+)$/.exec(line) ?? []
    if (address !== undefined) return new URL(address)
  }
  throw new Error(await text(child.stderr))
}

/** `fetch` sets the header `Host` itself. */
async function statusFor(address: URL, host: string): Promise<number | undefined> {
  const sent = request(new URL('api/session', address), { headers: { host } }).end()
  const [response] = await once(sent, 'response')
  response.resume()
  return response.statusCode
}

test(
  'without a password it listens on loopback only, and accepts only loopback host names',
  { tags: ['slow'] },
  async () => {
    const address = await start(['--port', '0', '--read-only', '--title', 'shop'])
    const session = await fetch(new URL('api/session', address))
    expect(await session.json()).toMatchObject({ level: 'view', title: 'shop', seesPayloads: true })
    const { port } = address
    const hosts = [
      `localhost:${port}`,
      `[::1]:${port}`,
      'localhost:8080',
      'evil.test',
      `evil.test:${port}`,
    ]
    const statuses = await Promise.all(hosts.map((host) => statusFor(address, host)))
    expect(statuses).toEqual([200, 200, 200, 403, 403])
  },
)

test(
  'with a password it requires Basic authentication, and records the user name',
  { tags: ['slow'] },
  async () => {
    const address = await start(['--port', '0'], 'correct horse')
    const fetchSession = (login: string): Promise<Response> =>
      fetch(new URL('api/session', address), {
        headers:
          login === '' ? {} : { authorization: `Basic ${Buffer.from(login).toString('base64')}` },
      })
    const unauthorized = await fetchSession('')
    expect(unauthorized.status).toBe(401)
    expect(unauthorized.headers.get('www-authenticate')).toContain('Basic')
    expect((await fetchSession('ada:wrong')).status).toBe(401)
    expect(await (await fetchSession('ada:correct horse')).json()).toMatchObject({
      by: 'ada',
      level: 'operate',
    })

    for (let attempt = 0; attempt < 5; attempt += 1) await fetchSession('ada:wrong')
    const startedAt = performance.now()
    expect((await fetchSession('ada:correct horse')).status).toBe(200)
    expect(performance.now() - startedAt).toBeGreaterThan(900)
  },
)

test('for other machines it needs a password, and lists the alternatives', async () => {
  const { code, err } = await millrace(['dashboard', ...namespace.args, '--host', '0.0.0.0'])
  expect(code).toBe(2)
  expect(err).toMatch(/MILLRACE_DASHBOARD_PASSWORD[^]*ssh -L[^]*mount/)
})

test('it exits with code 4 if the port is in use', async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- it listens on a port
  const { port } = server.address() as AddressInfo
  const { code, err } = await millrace(['dashboard', ...namespace.args, '--port', String(port)])
  server.close()
  expect(code).toBe(4)
  expect(err).toContain(`port ${port} is already in use`)
})
