import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { until } from './until.ts'

/** The messages of `locker.mjs`. */
export interface LockerMessage {
  readonly what: 'ready' | 'waiting' | 'held' | 'lost' | 'renewed' | 'released'
  readonly token?: number
  readonly code?: string
  readonly applied?: boolean
}

/** A holder of a lock in a process of its own; it ends with the test. */
export interface LockerProcess extends AsyncDisposable {
  send(command: 'lock' | 'renew' | 'release'): void
  /** Waits for the first message of this type. */
  waitFor(what: LockerMessage['what']): Promise<LockerMessage>
  hasReceived(what: LockerMessage['what']): boolean
  signal(signal: NodeJS.Signals): void
}

export interface LockerOptions {
  readonly url: string
  readonly schema: string
  readonly name: string
  readonly ttl: number
}

export async function startLockerProcess(options: LockerOptions): Promise<LockerProcess> {
  const program = fileURLToPath(new URL('../processes/locker.mjs', import.meta.url))
  const { url, schema, name, ttl } = options
  const child = fork(program, [JSON.stringify({ url, schema, name, ttl })])
  const exit = once(child, 'exit')
  const received: LockerMessage[] = []
  child.on('message', (message) => {
    if (isMessage(message)) received.push(message)
  })
  const first = (what: LockerMessage['what']) => received.find((each) => each.what === what)
  const locker: LockerProcess = {
    send: (command) => void child.send(command),
    waitFor: (what) => until(() => first(what), { ms: 60_000 }),
    hasReceived: (what) => first(what) !== undefined,
    signal: (signal) => void child.kill(signal),
    async [Symbol.asyncDispose]() {
      child.kill('SIGCONT')
      child.kill('SIGKILL')
      await exit
    },
  }
  await locker.waitFor('ready')
  return locker
}

function isMessage(message: unknown): message is LockerMessage {
  return typeof message === 'object' && message !== null && 'what' in message
}
