import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import type { Socket } from 'node:net'

/** Before a script reaches Redis, or before its reply reaches the importer. */
export type Point = `${'before' | 'after'} ${keyof typeof WORD_IN_SCRIPT}`

const WORD_IN_SCRIPT = { hold: 'LSET', release: 'putBack' }

export interface Stop {
  /** Lets the importer go on. */
  resume(): void
  /** Closes its connection. */
  cut(): void
}

export interface Proxy {
  readonly url: string
  /** Resolves when the next importer reaches the point, and keeps it there. */
  stopAt(point: Point): Promise<Stop>
  close(): void
}

/** Stands between importers and the test's Redis. */
export async function startProxy(redisUrl: string): Promise<Proxy> {
  let next: { readonly point: Point; readonly resolve: (stop: Stop) => void } | undefined
  const sockets = new Set<Socket>()
  const server = createServer((client) => {
    const redis = connect(Number(new URL(redisUrl).port), '127.0.0.1')
    const cut = (): void => void [client.destroy(), redis.destroy()]
    for (const socket of [client, redis]) sockets.add(socket.on('error', cut).on('close', cut))
    // The importer sends one command at a time.
    let command = ''
    const forward = (when: string, from: Socket, to: Socket) => (chunk: Buffer) => {
      if (when === 'before') command += chunk.toString()
      const stop = next
      const isReached = Object.entries(WORD_IN_SCRIPT).some(
        ([script, word]) => stop?.point === `${when} ${script}` && command.includes(word),
      )
      if (when === 'after') command = ''
      if (!isReached) return void to.write(chunk)
      next = undefined
      from.pause()
      stop?.resolve({ cut, resume: () => void [to.write(chunk), from.resume()] })
    }
    client.on('data', forward('before', client, redis))
    redis.on('data', forward('after', redis, client))
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return {
    url: `redis://127.0.0.1:${Object(server.address()).port}`,
    stopAt: (point) => new Promise((resolve) => void (next = { point, resolve })),
    close() {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
