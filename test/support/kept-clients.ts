import { EventEmitter } from 'node:events'
import { Client } from 'pg'
import type { ClientConfig, QueryConfig } from 'pg'
import type { PgPool } from '../../src/database/connect.ts'
import { CONNECTION_INFO } from '../../src/database/drivers/session-settings.ts'

/**
 * Connections that are reused by later tests. Opening one costs the server more than most tests do. So
 * when a test ends a connection, it is cleaned and kept for the next test with the same options.
 */
const kept = new Map<string, Client[]>()

/** A connected client. Pass it to `keepClient` instead of calling `end()`. */
export async function keptClient(config: ClientConfig): Promise<Client> {
  const idle = kept.get(keyOf(config))?.pop()
  if (idle !== undefined) return idle
  const client = new Client(config)
  // A test may end the server process: queries reject, this process must live.
  client.on('error', () => {})
  await client.connect()
  return client
}

export async function keepClient(client: Client, config: ClientConfig): Promise<void> {
  client.removeAllListeners()
  client.on('error', () => {})
  try {
    await client.query(CLEAN)
    if (config.application_name === undefined) await forgetStatements(client)
  } catch {
    return void client.end().catch(() => {})
  }
  const key = keyOf(config)
  const idle = kept.get(key) ?? []
  kept.set(key, [...idle, client])
  client.on('end', () => {
    kept.set(
      key,
      (kept.get(key) ?? []).filter((each) => each !== client),
    )
  })
}

/** Ends the idle connections, except `keep` for each set of options. */
export async function endKeptClients(keep = 0): Promise<void> {
  const idle = [...kept.values()].flatMap((clients) => clients.splice(keep))
  await Promise.all(idle.map((client) => client.end()))
}

// The package names a prepared statement after its text, so those can stay. A test may use any name.
async function forgetStatements(client: Client): Promise<void> {
  await client.query('deallocate all')
  Object.assign(Reflect.get(client, 'connection'), { parsedStatements: {} })
}

const CLEAN = 'rollback; reset all; unlisten *; select pg_advisory_unlock_all(); discard temp'

// Without the functions in it.
function keyOf(config: ClientConfig): string {
  return JSON.stringify(config)
}

/** A database for `open()` whose connections are kept. */
export function poolOfKept(url: string): PgPool {
  const pool = {
    query: () => undefined,
    totalCount: 0,
    options: { connectionString: url },
    Client: KeptClient,
  }
  return pool
}

const checks = new WeakMap<Client, unknown>()

// The driver checks each new connection, which takes milliseconds. After `CLEAN` the result would be the same.
async function checkOnce(client: Client, query: QueryConfig): Promise<unknown> {
  // Like the check, this fails if a test has just ended the server process.
  if (checks.has(client)) await client.query('select')
  else checks.set(client, await client.query(query))
  return checks.get(client)
}

/** The part of a node-postgres client that the driver uses. */
class KeptClient extends EventEmitter {
  readonly #config: ClientConfig
  #client: Client | undefined

  constructor(config: ClientConfig) {
    super()
    this.#config = config
  }

  async connect(): Promise<void> {
    const client = await keptClient(this.#config)
    this.#client = client
    client.on('error', (error) => this.emit('error', error))
    client.on('end', () => this.emit('end'))
    client.on('notification', (notification) => this.emit('notification', notification))
  }

  query(query: QueryConfig): Promise<unknown> {
    if (this.#client === undefined) throw new Error('the client is closed')
    if (query.text.startsWith(CONNECTION_INFO.text)) return checkOnce(this.#client, query)
    return this.#client.query(query)
  }

  async end(): Promise<void> {
    const client = this.#client
    this.#client = undefined
    if (client !== undefined) await keepClient(client, this.#config)
    this.emit('end')
  }

  getTypeParser(oid: Parameters<Client['getTypeParser']>[0]): unknown {
    return this.#client?.getTypeParser(oid)
  }

  get connection(): unknown {
    return Reflect.get(this.#client ?? {}, 'connection')
  }

  get processID(): unknown {
    return Reflect.get(this.#client ?? {}, 'processID')
  }
}

/** The server processes of the idle connections. */
export function keptProcessIds(): ReadonlySet<unknown> {
  return new Set([...kept.values()].flat().map((client) => Reflect.get(client, 'processID')))
}
