import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { createDelayLine, type DelayLine } from './delay-line.ts'

/** A TCP proxy in front of the server that fails as networks and poolers do. */
export interface Proxy extends AsyncDisposable {
  /** The URL that connects through this proxy. */
  readonly url: string
  readonly port: number
  /**
   * Silently drops all data in both directions, as in a half-open connection. With a
   * `name` only for connections whose startup message contains it (`application_name`).
   */
  freeze(name?: string): void
  /** All open connections die silently. New ones work. */
  killSilently(): void
  /** Forwards new data again. Connections on which something was dropped stay dead. */
  thaw(): void
  /** Accepts no new connections. Open ones stay. */
  stopAccepting(): void
  /**
   * Ends the server's half of the connections that are dead, as keepalive does there after a while;
   * the clients do not notice.
   */
  forgetDead(): void
  /** Delays all data from now on, in milliseconds. With Infinity nothing gets through, and nothing is lost. */
  delay(ms: number): void
  /** Resets every connection. */
  reset(): void
  /**
   * Forwards the next message to the server that contains `text` (a statement's name), waits for
   * the response, and then resets the connection instead of delivering it. Resolves when that has
   * happened.
   */
  dropResponse(text: string): Promise<void>
  /** How many connections were made to it. */
  readonly connections: number
  /** How many of them are dead: something on them was dropped. */
  readonly deadConnections: number
  close(): Promise<void>
}

export interface ProxyOptions {
  /** Gets the first message of a client. May return a response to send instead of connecting it. */
  readonly reject?: ((startup: Buffer) => Buffer | undefined) | undefined
  /** Sees all data after the first message. */
  readonly onData?: ((from: 'client' | 'server', data: Buffer) => void) | undefined
}

export async function proxyTo(target: string, options: ProxyOptions = {}): Promise<Proxy> {
  const server = new URL(target)
  const sockets = new Set<Socket>()
  const lines = new Set<DelayLine>()
  const open = new Map<Socket, Socket>()
  const dead = new Map<Socket, Socket>()
  let connections = 0
  let frozen: string | undefined
  let delayMs = 0
  let loss: PendingLoss | undefined

  function track(socket: Socket): Socket {
    sockets.add(socket)
    socket.on('error', () => {})
    socket.on('close', () => sockets.delete(socket))
    return socket
  }

  function forward(from: Socket, to: Socket, isDropped: () => boolean): (data: Buffer) => void {
    const line = createDelayLine(to)
    line.setDelay(delayMs)
    lines.add(line)
    from.on('close', () => lines.delete(line))
    return (data) => {
      if (isDropped()) from.pause()
      else line.pass(data)
    }
  }

  const listener = createServer((client) => {
    connections += 1
    track(client).once('data', (startup: Buffer) => {
      const rejection = options.reject?.(startup)
      if (rejection !== undefined) {
        client.end(rejection)
        return
      }
      const upstream = track(connect(Number(server.port), server.hostname))
      upstream.write(startup)
      open.set(client, upstream)
      let losing: PendingLoss | undefined
      let tail: Buffer = Buffer.alloc(0)
      const isDropped = (): boolean => {
        // A connection on which something was lost passes nothing any more, either way.
        if (dead.has(client)) return true
        if (frozen === undefined || !startup.includes(frozen)) return false
        dead.set(client, upstream)
        return true
      }
      const toServer = forward(client, upstream, isDropped)
      const toClient = forward(upstream, client, isDropped)
      client.on('data', (data: Buffer) => {
        options.onData?.('client', data)
        if (loss !== undefined && data.includes(loss.text)) [losing, loss] = [loss, undefined]
        toServer(data)
      })
      upstream.on('data', (data: Buffer) => {
        options.onData?.('server', data)
        if (losing === undefined) {
          toClient(data)
          return
        }
        tail = Buffer.concat([tail, data]).subarray(-READY.length)
        if (!tail.equals(READY)) return
        client.resetAndDestroy()
        losing.onLost()
      })
      client.on('close', () => {
        open.delete(client)
        dead.delete(client)
        upstream.destroy()
      })
      upstream.on('close', () => {
        if (!dead.has(client)) client.destroy()
      })
    })
  }).listen(0, '127.0.0.1')
  await once(listener, 'listening')
  const address = listener.address()
  if (address === null || typeof address === 'string') throw new Error('the proxy has no port')

  const url = new URL(target)
  url.port = String(address.port)
  async function close(): Promise<void> {
    for (const socket of sockets) socket.destroy()
    if (!listener.listening) return
    listener.close()
    await once(listener, 'close')
  }
  return {
    url: url.href,
    port: address.port,
    freeze: (name = '') => {
      frozen = name
    },
    thaw: () => {
      frozen = undefined
    },
    killSilently: () => {
      for (const [client, upstream] of open) dead.set(client, upstream)
    },
    forgetDead: () => {
      for (const upstream of dead.values()) upstream.destroy()
    },
    delay: (ms) => {
      delayMs = ms
      for (const line of lines) line.setDelay(ms)
    },
    stopAccepting: () => {
      listener.close()
    },
    reset: () => {
      for (const socket of sockets) socket.resetAndDestroy()
    },
    dropResponse: (text) =>
      new Promise((onLost) => {
        loss = { text, onLost }
      }),
    get connections() {
      return connections
    },
    get deadConnections() {
      return dead.size
    },
    close,
    [Symbol.asyncDispose]: close,
  }
}

interface PendingLoss {
  readonly text: string
  readonly onLost: () => void
}

// ReadyForQuery, outside a transaction: only then is it certain that the statement has committed.
const READY = Buffer.from('Z\0\0\0\x05I', 'latin1')
