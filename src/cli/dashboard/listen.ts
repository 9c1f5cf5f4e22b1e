import { once } from 'node:events'
import type { Server } from 'node:http'

const PORT = 4_311
const TRIED = 20

export interface Place {
  readonly host: string
  /** Undefined: the first free one. */
  readonly port: number | undefined
}

/** Starts listening, and returns the URL to open. */
export async function listen(server: Server, { host, port }: Place): Promise<string> {
  for (let next = port ?? PORT; ; next += 1) {
    try {
      server.listen(next, host)
      await once(server, 'listening')
      return addressOf(server, host)
    } catch (error) {
      const isTaken = error instanceof Error && 'code' in error && error.code === 'EADDRINUSE'
      if (!isTaken) throw error
      if (port !== undefined || next >= PORT + TRIED) throw portTaken(next)
    }
  }
}

function addressOf(server: Server, host: string): string {
  const address = server.address()
  const port = typeof address === 'object' && address !== null ? address.port : PORT
  return `http://${host.includes(':') ? `[${host}]` : host}:${port}/`
}

function portTaken(port: number): Error {
  const error = new Error(
    `port ${port} is already in use. Pass another one with --port, or leave it out.`,
  )
  // A stack trace would not help the user.
  error.stack = error.message
  return error
}
