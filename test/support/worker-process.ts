import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'

/** The messages of `worker.mjs`. */
export interface WorkerMessage {
  readonly what: 'ready' | 'statement' | 'notice' | 'started' | 'aborted' | 'returned'
  readonly worker?: string
  readonly statement?: string
  readonly message?: string
  readonly job?: string
  readonly run?: number
  readonly code?: string
}

/** A worker over the built package in a process of its own; it ends with the test. */
export interface WorkerProcess extends AsyncDisposable {
  /** Its worker's id. */
  readonly id: string
  /** All its messages so far, in order. */
  readonly messages: readonly WorkerMessage[]
  of(what: WorkerMessage['what']): readonly WorkerMessage[]
  signal(signal: NodeJS.Signals): void
  /**
   * Stops it between two turns of its event loop. A SIGSTOP from outside can arrive after a statement's
   * check of the clock and before the statement is sent.
   */
  suspend(): void
}

export interface WorkerProcessOptions {
  readonly url: string
  readonly schema: string
  /** By how much its wall clock is off, in milliseconds. */
  readonly shiftMs?: number
}

const program = (name: string) => fileURLToPath(new URL(`../processes/${name}`, import.meta.url))

export async function startWorkerProcess({
  url,
  schema,
  shiftMs = 0,
}: WorkerProcessOptions): Promise<WorkerProcess> {
  const built = fileURLToPath(new URL('../../dist/index.js', import.meta.url))
  if (!existsSync(built)) throw new Error(`${built} does not exist. Run: npm run build`)
  const args = ['--import', program('shifted-clock.mjs'), program('worker.mjs')]
  const child = spawn(process.execPath, [...args, JSON.stringify({ url, schema })], {
    env: { ...process.env, SHIFT_MS: String(shiftMs) },
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  })
  const exit = once(child, 'exit')
  const messages: WorkerMessage[] = []
  const ready = new Promise<string>((resolve, reject) => {
    child.on('message', (message) => {
      if (!isMessage(message)) return
      messages.push(message)
      if (message.what === 'ready') resolve(message.worker ?? '')
    })
    child.once('exit', () => reject(new Error('the worker ended before it was ready')))
  })
  return {
    id: await ready,
    messages,
    of: (what) => messages.filter((each) => each.what === what),
    signal: (signal) => void child.kill(signal),
    suspend: () => void child.send('suspend'),
    async [Symbol.asyncDispose]() {
      child.kill('SIGCONT')
      child.kill('SIGKILL')
      await exit
    },
  }
}

function isMessage(message: unknown): message is WorkerMessage {
  return typeof message === 'object' && message !== null && 'what' in message
}
