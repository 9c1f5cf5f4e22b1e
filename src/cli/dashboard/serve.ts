import { createServer } from 'node:http'
import type { IncomingMessage } from 'node:http'
import { basename } from 'node:path'
import { BlockList, isIP } from 'node:net'
import { dashboard } from '../../dashboard/index.ts'
import type { Access } from '../../dashboard/index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { shutdownSignal } from '../../index.ts'
import type { Fleet, Mill } from '../../index.ts'
import type { Output } from '../output/output.ts'
import { listen, closeOnAbort } from './listen.ts'
import { createPasswordCheck } from './password-check.ts'
import { systemUser } from '../input/decision-options.ts'
import type { Targets } from '../input/targets.ts'

export interface ServeSettings {
  /** Undefined: 4311, or the next free one. */
  readonly port: number | undefined
  readonly host: string
  readonly readOnly: boolean
  readonly allowDelete: boolean
  readonly showOutput: boolean | undefined
  readonly title: string | undefined
  readonly targets: Targets | undefined
  readonly password: string | undefined
}

/** Checks the options before the database is opened. Throws `InvalidOptionError`. */
export function serveSettings(options: {
  readonly [Key in keyof ServeSettings]?: ServeSettings[Key] | undefined
}): ServeSettings {
  const { port, host = '127.0.0.1', readOnly = false, allowDelete = false, title } = options
  const password = options.password || undefined
  if (password === undefined && !isLoopback(host)) {
    throw new InvalidOptionError('--host', host, NO_PASSWORD)
  }
  const { showOutput, targets } = options
  return { port, host, readOnly, allowDelete, title, password, showOutput, targets }
}

const NO_PASSWORD = `without a password anyone on the network could change jobs. Do one of these:
- set MILLRACE_DASHBOARD_PASSWORD
- leave --host out and use a tunnel: ssh -L 4311:127.0.0.1:4311 <this machine>
- mount the dashboard in your application, behind its login: see docs/guide/dashboard.md`

/** What the dashboard shows. */
export interface Subject {
  readonly fleet?: string
  readonly member?: string | undefined
  readonly database: string
  readonly schema: string | undefined
}

/** Serves the dashboard of a client until a shutdown signal arrives. */
export async function serveDashboard(
  mill: Mill | Fleet,
  options: ServeSettings & Subject,
  output: Output,
): Promise<void> {
  const { password, fleet, member, database, schema = 'millrace', readOnly, allowDelete } = options
  const signal = shutdownSignal()
  const level = readOnly ? 'view' : 'operate'
  const checkPassword = password === undefined ? undefined : createPasswordCheck(password)
  const name = member ?? databaseName(fleet ?? database)

  async function access(_request: Request, incoming: IncomingMessage): Promise<Access> {
    const by = checkPassword === undefined ? (systemUser() ?? '') : await checkPassword(incoming)
    if (by instanceof Response) return by
    return by === '' ? level : { level, by }
  }

  const handler = dashboard(mill, {
    access,
    title: options.title ?? name,
    payloads: 'view',
    allowDelete,
    showOutput: options.showOutput,
    targets: options.targets,
  })
  const server = createServer((request, response) => {
    // A page of another site can make its own host name resolve to this machine (DNS rebinding). It
    // cannot change the name in the header.
    if (password === undefined && !isLoopbackHost(request.headers.host)) {
      response.writeHead(403, { 'content-type': 'text/plain' }).end(OTHER_HOST)
      return
    }
    void handler.node(request, response)
  })
  const url = await listen(server, options)
  const subject =
    fleet !== undefined ? { fleet } : member !== undefined ? { member } : { database: name, schema }
  const names = Object.entries(subject).map((entry) => entry.join(' '))
  output.line({ url, ...subject }, () => `Dashboard of ${names.join(', ')}: ${url}`)
  await closeOnAbort(server, signal)
}

const OTHER_HOST =
  'Open this dashboard as http://localhost or http://127.0.0.1 with its port. For other names set MILLRACE_DASHBOARD_PASSWORD.\n'

/** The name of the database in a URL, or of the directory. Never the password. */
export function databaseName(database: string): string {
  if (!/^postgres(?:ql)?:/.test(database)) return basename(database)
  const { pathname, username } = URL.canParse(database)
    ? new URL(database)
    : { pathname: '', username: '' }
  // PostgreSQL defaults to the user name if the URL has no database name.
  return decodeURIComponent(pathname.slice(1) || username) || 'postgres'
}

const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8, 'ipv4')
loopback.addAddress('::1', 'ipv6')

/** Whether only programs on this machine reach a server that listens there. */
export function isLoopback(host: string): boolean {
  if (host === 'localhost') return true
  const version = isIP(host)
  return version !== 0 && loopback.check(host, version === 4 ? 'ipv4' : 'ipv6')
}

/** Whether a `Host` header names this machine. The port may differ: a tunnel has one of its own. */
export function isLoopbackHost(header: string | undefined): boolean {
  const [, bracketed, plain] = /^(?:\[([\d:a-f]+)\]|([\w.-]+))(?::\d+)?$/i.exec(header ?? '') ?? []
  return isLoopback((bracketed ?? plain ?? '').toLowerCase())
}
