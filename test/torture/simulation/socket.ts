import { AsyncResource } from 'node:async_hooks'
import { EventEmitter } from 'node:events'
import type { Random } from '../random.ts'
import * as protocol from './protocol.ts'
import type { HostState, Scheduler, Task } from './scheduler.ts'
import type { Server } from './server.ts'

export interface Network {
  readonly scheduler: Scheduler
  readonly server: Server
  readonly random: Random
}

/** The server responds to each of these with one ReadyForQuery. */
const REQUEST_ENDS = new Set([protocol.STARTUP, protocol.QUERY, protocol.SYNC])

/** What `pg` gets instead of a socket. Its seeded delays decide the order of requests. */
export class SimulatedSocket extends EventEmitter {
  writable = true
  bytesRead = 0
  readonly #context = new AsyncResource('SimulatedSocket')
  readonly #read = protocol.createMessageReader()
  readonly #unsent: Buffer[] = []
  readonly #host: HostState | undefined
  readonly #toServer: Link
  readonly #toClient: Link
  readonly #server: Server
  #session: ReturnType<Server['connect']> | undefined

  constructor(network: Network) {
    super()
    this.#host = network.scheduler.currentHost()
    this.#toServer = createLink(network)
    this.#toClient = createLink(network, this.#host)
    this.#server = network.server
  }

  connect(): void {
    this.#host?.sockets.add(this)
    this.#toClient(() => this.#emit('connect'))
  }

  write(chunk: Buffer, callback?: () => void): boolean {
    for (const message of this.writable ? this.#read(chunk) : []) {
      this.#unsent.push(message)
      if (!REQUEST_ENDS.has(protocol.typeOf(message))) continue
      const request = this.#unsent.splice(0)
      this.#toServer(() => this.#send(request))
    }
    callback?.()
    return true
  }

  /** Requests in transit still take effect, but their responses are lost. */
  destroy(error?: Error): void {
    if (!this.writable) return
    this.writable = false
    this.#host?.sockets.delete(this)
    this.#toServer(() => this.#session?.([protocol.createMessage(protocol.TERMINATE)]))
    this.#toClient(() => {
      if (error !== undefined) this.#emit('error', error)
      this.#emit('close')
    })
  }

  end(): void {
    this.destroy()
  }

  reset(): void {
    this.destroy(Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' }))
  }

  setNoDelay(): void {}
  setKeepAlive(): void {}
  ref(): void {}
  unref(): void {}

  #send(request: readonly Buffer[]): Promise<void> {
    // Not earlier, because the server limits the real time until the first request.
    this.#session ??= this.#server.connect({
      onData: (data) => this.#toClient(() => this.#receive(data)),
      onClose: () => this.#toClient(() => this.destroy()),
    })
    return this.#session(request)
  }

  #receive(data: Buffer): void {
    if (!this.writable) return
    this.bytesRead += data.length
    this.#emit('data', data)
  }

  #emit(event: string, value?: unknown): void {
    this.#context.runInAsyncScope(() => this.emit(event, value))
  }
}

/** One direction of a connection. It delays each packet, and keeps their order. */
type Link = (arrive: Task['run']) => void

function createLink({ scheduler, random }: Network, receiver?: HostState): Link {
  let arrivalAt = 0
  return (arrive) => {
    // A few long delays let whole transactions overtake a request.
    const maxDelayMs = random() < 0.03 ? 60 : 2
    arrivalAt = Math.max(arrivalAt, scheduler.now() + random() * maxDelayMs)
    scheduler.schedule(arrivalAt, arrive, receiver)
  }
}
