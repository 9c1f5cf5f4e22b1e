import { connect } from 'node:net'
import * as protocol from './protocol.ts'

const { setTimeout: realSetTimeout, clearTimeout: realClearTimeout } = globalThis

/** A real connection, and its server process. It takes one request at a time. */
export interface Backend {
  /** 0 until the startup has ended. */
  readonly pid: number
  /** As of the last response. */
  readonly state: 'idle' | 'in-transaction' | 'failed' | 'closed'
  send(request: Buffer): void
  /** Whether the response is complete or the process has exited, within this real time. */
  finishes(timeoutMs?: number): Promise<boolean>
  takeMessages(): readonly Buffer[]
  /** Runs a query of the simulation itself. Returns its only value, if it has a row. */
  select(sql: string): Promise<string | undefined>
  signal(name: NodeJS.Signals): void
}

export function createBackend(port: number): Backend {
  const read = protocol.createMessageReader()
  const messages: Buffer[] = []
  let pid = 0
  let state: Backend['state'] = 'idle'
  let isBusy = false
  let onFinish: (() => void) | undefined

  function finish(next: Backend['state']): void {
    state = next
    isBusy = false
    onFinish?.()
  }

  function receive(message: Buffer): void {
    messages.push(message)
    const type = protocol.typeOf(message)
    if (type === protocol.BACKEND_KEY) pid = message.readInt32BE(5)
    if (type === protocol.READY) finish(STATES[protocol.bodyOf(message)] ?? 'idle')
  }

  const socket = connect({ port, host: '127.0.0.1', noDelay: true })
    .on('data', (chunk: Buffer) => read(chunk).forEach(receive))
    .on('error', () => undefined)
    // The server closes the socket only by exiting, so its locks have been released.
    .on('close', () => finish('closed'))

  const backend: Backend = {
    get pid() {
      return pid
    },
    get state() {
      return state
    },
    send(request) {
      if (state === 'closed') throw new Error('the server has closed the connection')
      isBusy = true
      socket.write(request)
    },
    finishes(timeoutMs) {
      if (!isBusy) return Promise.resolve(true)
      return new Promise((resolve) => {
        const timer = timeoutMs && realSetTimeout(resolve, timeoutMs, false)
        onFinish = () => {
          realClearTimeout(timer)
          resolve(true)
        }
      })
    },
    takeMessages: () => messages.splice(0),
    async select(sql) {
      backend.send(protocol.createMessage(protocol.QUERY, `${sql}\0`))
      await backend.finishes()
      const byType = new Map(messages.splice(0).map((each) => [protocol.typeOf(each), each]))
      const error = byType.get(protocol.ERROR)
      if (error !== undefined) throw new Error(`${sql}: ${protocol.fieldOf(error, 'M')}`)
      return byType.get(protocol.DATA_ROW)?.toString('utf8', FIRST_VALUE_OFFSET)
    },
    signal(name) {
      // The pid 0 would signal our own process group.
      if (pid === 0) throw new Error(`${name} was sent to a backend that has not started`)
      if (name === 'SIGTERM') isBusy = true
      process.kill(pid, name)
    },
  }
  return backend
}

const STATES: Readonly<Record<string, Backend['state']>> = { T: 'in-transaction', E: 'failed' }
const FIRST_VALUE_OFFSET = 11
