import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Certificate, createCertificate } from './certificates.ts'
import { chownTo, serverAccount } from './postgres-binaries.ts'
import { startServer } from './postgres-server.ts'
import { runSql } from './sql.ts'

export const CA: Certificate = createCertificate('Test CA')
export const OTHER_CA: Certificate = createCertificate('Other CA')

export interface TlsServer extends AsyncDisposable {
  /** `/path/to/` in the query stands for the folder of the certificates. */
  url(query?: string, user?: string): string
  /** The path of `ca.pem`, `client.key` and so on. */
  path(name: string): string
  /** Runs SQL as the superuser. */
  run(text: string): Promise<unknown>
}

// Each role stands for one kind of login.
const RULES = {
  tls: 'hostssl all tls all trust',
  plain: 'hostnossl all plain all trust',
  mutual: 'hostssl all mutual all cert',
  rotating: 'hostssl all rotating all scram-sha-256',
}

/** Starts a PostgreSQL with TLS. By default its certificate is for localhost, signed by `CA`. */
export async function startTlsServer(
  certificate: Certificate = createCertificate('localhost', { issuer: CA }),
  settings: readonly string[] = [],
): Promise<TlsServer> {
  const server = await startServer()
  const path = (name: string): string => join(server.directory, 'data', name)
  function write(name: string, text: string): void {
    writeFileSync(path(name), text, { mode: 0o600 })
    chownTo(path(name), serverAccount())
  }
  for (const [name, { cert, key }] of Object.entries({
    server: certificate,
    ca: CA,
    'other-ca': OTHER_CA,
    client: createCertificate('mutual', { issuer: CA }),
    untrusted: createCertificate('mutual', { issuer: OTHER_CA }),
  })) {
    write(`${name}.pem`, cert)
    write(`${name}.key`, key)
  }
  const run = (text: string): Promise<unknown> => runSql(server.url(), text)
  for (const role of Object.keys(RULES)) await run(`create role ${role} login superuser`)
  write('pg_hba.conf', ['host all postgres all trust', ...Object.values(RULES), ''].join('\n'))
  const tls = ['ssl = on', "ssl_cert_file = 'server.pem'", "ssl_ca_file = 'ca.pem'"]
  write('postgresql.auto.conf', [...tls, ...settings, ''].join('\n'))
  await server.restart()
  return {
    url: (query = '', user = 'tls') =>
      `postgres://${user}@localhost:${server.port}/postgres?${query.replaceAll('/path/to/', path('/'))}`,
    path,
    run,
    [Symbol.asyncDispose]: () => server.close(),
  }
}
