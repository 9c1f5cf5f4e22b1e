import { copyFileSync, readFileSync } from 'node:fs'
import { runInNewContext } from 'node:vm'
import { Pool } from 'pg'
import postgres from 'postgres'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { createEngine, type Database } from '../../../src/database/connect.ts'
import { defineJob, diagnose, open } from '../../../src/index.ts'
import { createCertificate } from '../../support/certificates.ts'
import { millraceProcess } from '../../support/command-line.ts'
import { pgBouncerVersion, startPgBouncer } from '../../support/pgbouncer.ts'
import { CA, startTlsServer, type TlsServer } from '../../support/tls-server.ts'

const VERIFIED = 'sslmode=verify-full&sslrootcert=/path/to/ca.pem'
const URL_ADVICE = /\S+=\S+(?= in the URL)/g
const OPTION_ADVICE = /(?<=ssl: )(?:false|\{.*?\})/g
const SESSION = { purpose: 'test', timeoutMs: 5_000 }

let server: TlsServer
beforeAll(async () => {
  server = await startTlsServer()
})
afterAll(() => server[Symbol.asyncDispose]())

/** `encrypted`, `unencrypted`, or the message of the error. */
async function connect(database: Database): Promise<string> {
  await using engine = await createEngine(database)
  try {
    const session = await engine.connect(SESSION)
    const text = 'select ssl from pg_stat_ssl where pid = pg_backend_pid()'
    const [row] = await session.query({ name: 'ssl', text, values: [] })
    return row?.['ssl'] === true ? 'encrypted' : 'unencrypted'
  } catch (error) {
    return String(error)
  }
}

/** Sets each group of parameters that the message advises, and expects a connection. */
async function assertAdviceWorks(on: TlsServer, url: string, message: string): Promise<void> {
  const advised = message.match(URL_ADVICE) ?? []
  expect(message).toMatch(URL_ADVICE)
  for (const query of advised) {
    const fixed = new URL(url)
    if (message.includes('remove sslrootcert')) fixed.searchParams.delete('sslrootcert')
    for (const [name, value] of new URL(on.url(query)).searchParams)
      fixed.searchParams.set(name, value)
    const result =
      query === 'sslmode=verify-full'
        ? await connectWithPublicCa(on, fixed)
        : await connect(fixed.href)
    const expected = query === 'sslmode=disable' ? 'unencrypted' : 'encrypted'
    expect({ query, result }).toEqual({ query, result: expected })
  }
}

/** In a process of its own, because Node reads the CAs that it trusts when it starts. */
async function connectWithPublicCa(on: TlsServer, url: URL): Promise<string> {
  const env = { NODE_EXTRA_CA_CERTS: on.path('ca.pem') }
  const { out, err } = await millraceProcess(['migrate', 'status', '-d', url.href], { env })
  return out.includes('is at version') ? 'encrypted' : err
}

const withClient = (cert: string, key = cert): string =>
  `${VERIFIED}&sslcert=/path/to/${cert}.pem&sslkey=/path/to/${key}.key`

test.each([
  ['sslmode=require', 'tls', 'not signed by a CA that Node trusts'],
  ['ssl=true', 'tls', 'not signed by a CA that Node trusts'],
  ['sslmode=verify-full&uselibpqcompat=true', 'tls', 'not signed by a CA that Node trusts'],
  ['sslrootcert=/path/to/other-ca.pem', 'tls', 'not signed by the given CA'],
  ['sslrootcert=/path/to/PG_VERSION', 'tls', 'not PEM'],
  ['sslrootcert=system', 'tls', 'does not support sslrootcert=system'],
  ['sslmode=verify-ca&uselibpqcompat=true', 'tls', 'names no CA certificate'],
  [`${VERIFIED}&sslnegotiation=fast`, 'tls', 'settings are not valid'],
  ['ssl=require', 'postgres', 'invalid ssl value "require"'],
  ['ssl=false', 'postgres', 'invalid ssl value "false"'],
  ['', 'tls', 'No rule allows this login without TLS'],
  [VERIFIED, 'plain', 'No rule allows this login with TLS'],
  [VERIFIED, 'mutual', 'requires a TLS client certificate'],
  [withClient('untrusted'), 'mutual', 'TLS client certificate'],
  [withClient('server'), 'mutual', 'rejected the TLS client certificate'],
  [withClient('client', 'ca'), 'mutual', 'cannot be loaded'],
])('?%s as %s fails with "%s", and the advised parameters connect', async (query, user, cause) => {
  const url = server.url(query, user)
  const message = await connect(url)

  expect(message).toContain(cause)
  await assertAdviceWorks(server, url, message)
})

type Ssl = boolean | object
const WITH_OPTION = [
  (url: string, ssl: Ssl): Database => new Pool({ connectionString: url, ssl }),
  (url: string, ssl: Ssl): Database => postgres(url, { ssl }),
]

const read = (path: string): Buffer => readFileSync(server.path(path.replace('/path/to/', '')))

function advisedOptions(message: string): readonly Ssl[] {
  const advised = message.match(OPTION_ADVICE) ?? []
  expect(message).toMatch(OPTION_ADVICE)
  return advised.map((code): Ssl => runInNewContext(`(${code})`, { readFileSync: read }))
}

test.each([
  ['another host name', createCertificate('other', { issuer: CA }), []],
  ['has expired', createCertificate('localhost', { issuer: CA, years: [2000, 2001] }), []],
  ['not yet valid', createCertificate('localhost', { issuer: CA, years: [2190, 2191] }), []],
  ['TLS is off', undefined, ['ssl = off']],
])(
  'a server fails with "%s", and the advice connects with each driver',
  async (cause, certificate, settings) => {
    await using own = await startTlsServer(certificate, settings)
    const url = own.url(VERIFIED, 'postgres')
    const message = await connect(url)
    expect(message).toContain(cause)
    await assertAdviceWorks(own, url, message)

    for (const create of WITH_OPTION) {
      const failure = await connect(create(own.url('', 'postgres'), { ca: CA.cert }))
      expect(failure).toContain(cause)
      for (const ssl of advisedOptions(failure)) {
        expect(await connect(create(own.url('', 'postgres'), ssl))).toBe(
          ssl === false ? 'unencrypted' : 'encrypted',
        )
      }
    }
  },
)

describe.each(WITH_OPTION)('with the ssl option of driver %#', (create) => {
  test('the advice for a private CA connects', async () => {
    for (const ssl of advisedOptions(await connect(create(server.url(), true)))) {
      expect(await connect(create(server.url(), ssl))).toBe('encrypted')
    }
  })

  test('the advice for a client certificate connects, more than once', async () => {
    const url = server.url('', 'mutual')
    const [advised] = advisedOptions(await connect(create(url, { ca: CA.cert })))
    const database = create(url, { ca: CA.cert, ...Object(advised) })
    expect([await connect(database), await connect(database)]).toEqual(['encrypted', 'encrypted'])
  })

  test.each([0, 1, 2, 3, 5, 8, 13, 50])(
    'destroying a connection %i microtasks into a statement throws no uncaught error',
    async (delay) => {
      await using engine = await createEngine(create(server.url(), { ca: CA.cert }))
      // postgres.js writes long statements at once, and short ones later.
      for (const length of [0, 2_000]) {
        const session = await engine.connect(SESSION)
        const running = session.execute('select pg_sleep(1)'.padEnd(length))
        for (let step = 0; step < delay; step += 1) await Promise.resolve()
        session.destroy()
        await expect(running).rejects.toMatchObject({ code: 'DATABASE', retryable: true })
      }
    },
  )

  test('a TLS version that the server refuses is named', async () => {
    await using own = await startTlsServer(undefined, ["ssl_min_protocol_version = 'TLSv1.3'"])
    expect(await connect(create(own.url(), { maxVersion: 'TLSv1.2' }))).toContain('no TLS version')
  })
})

test('a missing file is not blamed on the server', async () => {
  expect(await connect(server.url('sslrootcert=/path/to/no.pem'))).toMatch(
    /no\.pem.*Check sslrootcert/,
  )
})

test('the error says if the URL overrides the ssl option of a pool', async () => {
  const pool = new Pool({ connectionString: server.url('sslmode=require'), ssl: { ca: CA.cert } })
  await expect(pool.query('select')).rejects.toThrow('certificate')
  expect(await connect(pool)).toContain("The pool's ssl option has no effect")
})

test('doctor reports the parameters, also if a later host fails for another reason', async () => {
  const stopped = await startTlsServer()
  await stopped[Symbol.asyncDispose]()
  const url = server.url('sslmode=require')
  for (const each of [url, url.replace('/postgres?', `,${new URL(stopped.url()).host}$&`)]) {
    expect((await diagnose(each)).findings).toMatchObject([
      {
        code: 'unreachable',
        message: expect.stringContaining('not signed by a CA'),
        cure: expect.stringContaining(VERIFIED),
      },
    ])
  }
})

test('each set of parameters in the guide connects', async () => {
  const guide = readFileSync(new URL('../../../docs/guide/connecting.md', import.meta.url), 'utf8')
  const rows = guide.match(/(?<=\| `)sslmode=[^`]+/g) ?? []
  const advice = rows.map((query) => `${query} in the URL`).join(' ')
  await assertAdviceWorks(server, server.url('', 'postgres'), advice)
})

test.skipIf(pgBouncerVersion() === undefined)(
  'a pooler that requires TLS is explained',
  async () => {
    await using pooler = await startPgBouncer(server.url().replace('localhost', '127.0.0.1'), {
      mode: 'transaction',
      roles: ['tls'],
      settings: {
        client_tls_sslmode: 'require',
        client_tls_cert_file: server.path('server.pem'),
        client_tls_key_file: server.path('server.key'),
        server_tls_sslmode: 'require',
      },
    })
    const url = pooler.url.replace('127.0.0.1', 'localhost')
    const message = await open(url).then(String, String)
    expect(message).toContain('The server requires TLS')
    await assertAdviceWorks(server, url, message)
  },
)

test('a replaced certificate file applies to the next connection', async () => {
  copyFileSync(server.path('other-ca.pem'), server.path('renewed.pem'))
  await using engine = await createEngine(server.url('sslrootcert=/path/to/renewed.pem'))
  await expect(engine.connect(SESSION)).rejects.toThrow('given CA')
  copyFileSync(server.path('ca.pem'), server.path('renewed.pem'))
  await expect(engine.connect(SESSION)).resolves.toBeDefined()
})

type Password = () => Promise<string>

test.each([
  [
    'a pool',
    (url: string, password: Password): Database =>
      new Pool({
        host: 'localhost',
        port: Number(new URL(url).port),
        user: 'rotating',
        database: 'postgres',
        ssl: { ca: CA.cert },
        password,
      }),
  ],
  [
    'a pool with a URL',
    (url: string, password: Password): Database =>
      new Pool({ connectionString: url, ssl: { ca: CA.cert }, password }),
  ],
  [
    'postgres.js',
    (url: string, password: Password): Database =>
      postgres(url, { ssl: { ca: CA.cert }, password }),
  ],
])('a client on %s reconnects with a rotated password', async (schema, create) => {
  let password = 'first'
  await server.run("alter role rotating password 'first'")
  await using mill = await open(
    create(server.url('', 'rotating'), async () => password),
    { schema, migrate: 'auto' },
  )
  const ping = defineJob('ping')
  const worker = mill.worker().handle(ping, () => {})

  await server.run("alter role rotating password 'second'")
  password = 'second'
  await server.run(
    "select pg_terminate_backend(pid, 5000) from pg_stat_activity where usename = 'rotating'",
  )
  await worker.start()

  const { id } = await mill.enqueue(ping)
  expect(await mill.jobs.wait(id)).toMatchObject({ state: 'completed' })
})
