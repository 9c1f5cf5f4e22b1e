import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import type { LoadReport, Message, Command } from './messages.ts'
import type { LoadProducerSettings } from './producer-process.ts'
import type { LoadWorkerSettings } from './worker-process.ts'

/** A worker or a producer of a load, in a process of its own over the built package. It ends with this process. */
export interface LoadProcess extends AsyncDisposable {
  /** How many jobs it has enqueued, or done, by its latest message. */
  readonly count: number
  send(command: Command): void
  /** What it saw since the last report. */
  report(): Promise<LoadReport>
  /** Resolves when it has ended by itself; rejects when that was not with code 0. */
  stop(): Promise<void>
}

export function loadWorker(settings: LoadWorkerSettings): Promise<LoadProcess> {
  return start('worker-process.ts', settings)
}

export function loadProducer(settings: LoadProducerSettings): Promise<LoadProcess> {
  return start('producer-process.ts', settings)
}

async function start(
  program: string,
  settings: LoadWorkerSettings | LoadProducerSettings,
): Promise<LoadProcess> {
  const path = fileURLToPath(new URL(program, import.meta.url))
  // Does not inherit this process's flags, which may be those of the test runner.
  const child = fork(path, [JSON.stringify(settings)], { execArgv: [] })
  const exit = once(child, 'exit')
  let count = 0
  child.on('message', (message: Message) => {
    if (message.what === 'count') count = message.count
  })

  // One listener stays until the right message. Two messages that arrive together are emitted in
  // the same tick, so a loop over `once` would miss the second.
  function waitForMessage<What extends Message['what']>(
    what: What,
  ): Promise<Extract<Message, { what: What }>> {
    return new Promise((resolve, reject) => {
      const onExit = (code: unknown): void =>
        reject(new Error(`${program} ended with ${String(code)}`))
      child.once('exit', onExit)
      child.on('message', function onMessage(message: Message) {
        if (!isOf(message, what)) return
        child.off('message', onMessage)
        child.off('exit', onExit)
        resolve(message)
      })
    })
  }

  await waitForMessage('ready')
  return {
    get count() {
      return count
    },
    send: (command) => void child.send(command),
    async report() {
      const response = waitForMessage('report')
      child.send({ what: 'report' } satisfies Command)
      return (await response).report
    },
    async stop() {
      child.send({ what: 'stop' } satisfies Command)
      const [code] = await exit
      if (code !== 0) throw new Error(`${program} ended with ${String(code)}`)
    },
    async [Symbol.asyncDispose]() {
      child.kill('SIGKILL')
      if (child.exitCode === null && child.signalCode === null) await exit
    },
  }
}

function isOf<What extends Message['what']>(
  message: Message,
  what: What,
): message is Extract<Message, { what: What }> {
  return message.what === what
}
