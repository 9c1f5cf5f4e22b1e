import { connect, type Socket } from 'node:net'
import { runInMicrotask } from '../../../core/async/ticks.ts'
import { callMethod, hasMethod, property, textProperty } from '../property.ts'

export interface Host {
  readonly name: string
  readonly port: number
}

/**
 * The socket of a postgres.js instance. Millrace opens it, so that it can also destroy it. It opens
 * only once: a second request means that the instance wants to reconnect, and that is refused.
 */
export class SingleUseSocket {
  readonly #callerOptions: object
  readonly #host: Host
  readonly #timeoutMs: number
  #socket: unknown
  #isRequested = false
  #isDropped = false

  /** If the caller's options have a way to connect (`socket`, `path`), that is used. */
  constructor(callerOptions: object, host: Host, timeoutMs: number) {
    this.#callerOptions = callerOptions
    this.#host = host
    this.#timeoutMs = timeoutMs
  }

  async open(options: object): Promise<unknown> {
    if (this.#isRequested) throw new Error('Connection terminated')
    this.#isRequested = true
    this.#socket = hasMethod(this.#callerOptions, 'socket')
      ? await callMethod(this.#callerOptions, 'socket', options)
      : await connectedSocket(
          this.#host,
          textProperty(this.#callerOptions, 'path'),
          this.#timeoutMs,
        )
    // A pipelined commit must not wait until the server acknowledges the statement before it.
    callMethod(this.#socket, 'setNoDelay', true)
    if (this.#isDropped) this.drop()
    return this.#socket
  }

  get received(): number {
    return Number(property(this.#socket, 'bytesRead'))
  }

  drop(): void {
    this.#isDropped = true
    const socket = this.#socket
    if (property(socket, 'destroyed') === true) return
    if (!property(this.#callerOptions, 'ssl')) {
      callMethod(socket, 'destroy')
      return
    }
    // The library's TLS socket stays writable until this one emits `close`, and a write before that
    // is an uncaught EBADF. The microtask keeps the listeners out of the caller's stack.
    runInMicrotask(() => {
      callMethod(socket, 'destroy')
      callMethod(socket, 'emit', 'close', false)
    })
  }
}

function connectedSocket(host: Host, path: string | undefined, timeoutMs: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = path === undefined ? connect(host.port, host.name) : connect(path)
    // The library verifies the certificate against this name.
    Object.assign(socket, { host: host.name, port: host.port })
    socket.setTimeout(timeoutMs, () => socket.destroy(new Error('timeout expired')))
    socket.once('error', reject)
    socket.once('connect', () => {
      socket.setTimeout(0)
      socket.removeListener('error', reject)
      resolve(socket)
    })
  })
}
