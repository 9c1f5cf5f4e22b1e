import { resolve } from 'node:path'
import { getBuiltinModule } from 'node:process'
import { InvalidOptionError } from '../../../errors.ts'

/** What the importer needs of ioredis and node-redis. It never reconnects, and sends no command twice. */
export interface RedisClient {
  connect(): Promise<unknown>
  send(command: readonly string[]): Promise<unknown>
  isConnected(): boolean
  close(): void
}

export type CreateClient = (url: string, onError: (error: Error) => void) => RedisClient

// The scripts know how these releases store a job.
const KNOWN_RELEASE = /^[56]\./

/**
 * Finds the application's BullMQ, from its module or else from the current directory, and returns the Redis
 * client that this BullMQ uses. Throws `InvalidOptionError`.
 */
export function findClient(module: string | undefined, server: string): CreateClient {
  const fail = (why: string): never => {
    throw new InvalidOptionError('--redis', server, why)
  }
  const manifest =
    locate('bullmq/package.json', resolve(module ?? 'package.json')) ??
    locate('bullmq/package.json', resolve('package.json')) ??
    fail(
      'the package bullmq was not found. Run the command in the directory of the application that has it, or install it: npm install bullmq ioredis',
    )
  const load = requireFrom(manifest)
  const { version }: { version: string } = load(manifest)
  if (!KNOWN_RELEASE.test(version))
    fail(
      `it needs BullMQ 5 or 6, but ${manifest} is of ${version}. Run the old workers on one of these.`,
    )
  for (const [name, adapt] of Object.entries(CLIENTS)) {
    const path = locate(name, manifest)
    if (path !== undefined) return adapt(load(path))
  }
  return fail(`BullMQ ${version} has no Redis client here. Install one: npm install ioredis`)
}

// Bundlers do not follow this function, so a bundle builds without these packages.
function requireFrom(base: string): NodeJS.Require {
  return getBuiltinModule('node:module').createRequire(base)
}

function locate(name: string, base: string): string | undefined {
  try {
    return requireFrom(base).resolve(name)
  } catch {
    return undefined
  }
}

interface Connectable {
  on(event: 'error', listener: (error: Error) => void): unknown
  connect(): Promise<unknown>
}

type Ioredis = new (
  url: string,
  options: object,
) => Connectable & {
  readonly status: string
  call(...command: string[]): Promise<unknown>
  disconnect(): void
}

interface NodeRedis {
  createClient(options: object): Connectable & {
    readonly isOpen: boolean
    sendCommand(command: readonly string[]): Promise<unknown>
    destroy(): void
  }
}

const CLIENTS = {
  ioredis:
    (Redis: Ioredis): CreateClient =>
    (url, onError) => {
      const options = { lazyConnect: true, retryStrategy: null, enableOfflineQueue: false }
      const client = new Redis(url, { ...options, disconnectTimeout: 0 })
      client.on('error', onError)
      return {
        connect: () => client.connect(),
        send: (command) => client.call(...command),
        isConnected: () => client.status === 'ready',
        close: () => void (client.status === 'end' || client.disconnect()),
      }
    },
  redis:
    ({ createClient }: NodeRedis): CreateClient =>
    (url, onError) => {
      const client = createClient({ url, socket: { reconnectStrategy: false } })
      client.on('error', onError)
      return {
        connect: () => client.connect(),
        send: (command) => client.sendCommand(command),
        isConnected: () => client.isOpen,
        close: () => void (client.isOpen && client.destroy()),
      }
    },
}
