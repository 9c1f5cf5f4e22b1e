import { messageOf } from '../../../core/error-message.ts'
import type { Clock } from '../../../core/time/clock.ts'
import { clientError, InvalidOptionError } from '../../../errors.ts'
import type { DatabaseError } from '../../../errors.ts'
import { findClient } from './client.ts'
import type { CreateClient } from './client.ts'

/** A Redis server that has not been contacted yet. */
export interface RedisServer {
  readonly url: string
  /** The URL without user, password and options. Only this one may be printed. */
  readonly name: string
  readonly createClient: CreateClient
}

/** Throws `InvalidOptionError`. Uses no network. */
export function findServer(url: string, module: string | undefined, source: string): RedisServer {
  const name = nameOf(url)
  return { url, name, createClient: findClient(module, name, source) }
}

function nameOf(text: string): string {
  const { host = '', pathname = '', protocol, search = '', hash } = URL.parse(text) ?? {}
  // An unescaped character of a password turns its beginning into the port, and its end into one of these.
  const isWhole = /^\/?\d*$/.test(pathname) && !search.includes('@') && hash === ''
  if (/^rediss?:\/\//.test(text) && host !== '' && isWhole) return `${protocol}//${host}${pathname}`
  throw new InvalidOptionError(
    '--redis',
    // Any part of an invalid URL may be the password.
    text === '' ? '' : '***',
    'expected a URL like redis://user:password@host:6379/0, or rediss://… for TLS. Percent-encode / ? # and % in the password.',
  )
}

/** Lua that takes the start of a queue's keys and one JSON value, and returns a list of JSON texts. */
export interface Script<Input, Row> {
  readonly lua: string
  readonly '~types'?: ((input: Input) => Row) | undefined
}

export interface Redis extends Disposable {
  readonly name: string
  send<Reply>(...command: string[]): Promise<Reply>
  run<Input, Row>(script: Script<Input, Row>, base: string, input: Input): Promise<readonly Row[]>
}

const CONNECT_TIMEOUT_MS = 10_000
const COMMAND_TIMEOUT_MS = 60_000

/** All errors are `DatabaseError`s without a cause, because a client's error may contain the password. */
export async function connectRedis(
  { url, name, createClient }: RedisServer,
  clock: Clock,
): Promise<Redis> {
  let connectionError: Error | undefined
  let responses = 0
  const client = createClient(url, (error) => void (connectionError ??= error))

  async function request(start: () => Promise<unknown>, timeoutMs: number): Promise<unknown> {
    let cancel: (() => void) | undefined
    const timeout = new Promise<never>((_, reject) => {
      cancel = clock.after(timeoutMs, () => {
        connectionError ??= new Error(`no response within ${timeoutMs / 1_000} s`)
        client.close()
        reject(connectionError)
      })
    })
    try {
      const reply = await Promise.race([start(), timeout])
      // If the database of the URL does not exist, ioredis only emits an error, and uses database 0.
      if (connectionError !== undefined) throw connectionError
      responses += 1
      return reply
    } catch (error) {
      throw redisError(name, connectionError ?? error, {
        isUnreachable: connectionError !== undefined || !client.isConnected(),
        // A client may report that it has connected before the server has sent anything.
        isConnecting: responses <= 1,
      })
    } finally {
      cancel?.()
    }
  }

  const send = <Reply>(...command: string[]): Promise<Reply> =>
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- replies come in here
    request(() => client.send(command), COMMAND_TIMEOUT_MS) as Promise<Reply>

  await request(client.connect, CONNECT_TIMEOUT_MS).catch((error: unknown) => {
    client.close()
    throw error
  })
  return {
    name,
    send,
    async run({ lua }, base, input) {
      const rows = await send<string[]>('EVAL', lua, '1', base, JSON.stringify(input))
      return rows.map((row) => JSON.parse(row))
    },
    [Symbol.dispose]: client.close,
  }
}

interface ConnectionState {
  readonly isUnreachable: boolean
  readonly isConnecting: boolean
}

// If only one side uses TLS, the server closes the connection, sends what the client cannot parse, or waits.
const TLS_MISMATCH =
  /ECONNRESET|EPIPE|closed|disconnected|Protocol error|RESP type|wrong version|packet length|no response/

function tlsHint(name: string): string {
  return name.startsWith('rediss:')
    ? ' The port may not use TLS: if so, write redis:// instead of rediss://.'
    : ' The port may expect TLS: if so, write rediss:// instead of redis://.'
}

function redisError(
  name: string,
  error: unknown,
  { isUnreachable, isConnecting }: ConnectionState,
): DatabaseError {
  const cause: unknown = error instanceof AggregateError ? error.errors[0] : error
  const text = messageOf(cause)
    // A server that does not know a command quotes its arguments, also those of a login.
    .replace(/, with args beginning with.*/s, '')
    .replace(/\.$/, '')
  const tls = isConnecting && TLS_MISMATCH.test(text) ? tlsHint(name) : ''
  const hint = isUnreachable ? ' Check the server and the URL of --redis.' : ''
  return clientError(`Redis at ${name}: ${text}.${tls}${hint}`, { retryable: isUnreachable })
}
