import { once } from 'node:events'
import type { Server } from 'node:http'

const DEFAULT_PORT = 4_311
const MAX_PORT_OFFSET = 20

export interface ListenAddress {
  readonly host: string
  /** Undefined: the first free one. */
  readonly port: number | undefined
}

/** Starts listening, and returns the URL to open. */
export async function listen(server: Server, { host, port }: ListenAddress): Promise<string> {
  for (let next = port ?? DEFAULT_PORT; ; next += 1) {
    try {
      server.listen(next, host)
      await once(server, 'listening')
      return addressOf(server, host)
    } catch (error) {
      const isInUse = error instanceof Error && 'code' in error && error.code === 'EADDRINUSE'
      if (!isInUse) throw error
      if (port !== undefined || next >= DEFAULT_PORT + MAX_PORT_OFFSET) throw portInUseError(next)
    }
  }
}

export async function closeOnAbort(server: Server, signal: AbortSignal): Promise<void> {
  if (!signal.aborted) await once(signal, 'abort')
  server.close()
  server.closeAllConnections()
}

function addressOf(server: Server, host: string): string {
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : DEFAULT_PORT
  return `http://${host.includes(':') ? `[${host}]` : host}:${port}/`
}

function portInUseError(port: number): Error {
  const error = new Error(
    `port ${port} is already in use. Pass another one with --port, or leave it out.`,
  )
  // A stack trace would not help the user.
  error.stack = error.message
  return error
}
