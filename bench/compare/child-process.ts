import { fork } from 'node:child_process'
import type { ChildProcess, ForkOptions } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { contenderName, libraryOf, SYSTEMS } from './contenders.ts'
import type { Contender } from './contenders.ts'

const PROGRAM = fileURLToPath(new URL('child.mjs', import.meta.url))

type CommonTask = 'bulk' | 'singles' | 'drain' | 'latency' | 'produce' | 'consume' | 'idle'
type OwnTask = 'contendedLock' | 'millTests' | 'crashCases'

export type JobShape = 'realistic' | 'keyed'

export interface ChildTask {
  readonly contender: Contender
  readonly url: string
  readonly task: CommonTask | OwnTask
  /** Default: jobs with two small fields. */
  readonly shape?: JobShape | undefined
  readonly options: Readonly<Record<string, number>>
}

/** What a task measured; `nodeMs` and `rssBytes` always. */
export type ChildResult = Readonly<Record<string, number | null>>

export interface Child {
  readonly result: Promise<ChildResult>
  /** Resolves when the child is at the beginning of the measured window and continues. */
  readonly started: Promise<void>
  send(message: { readonly type: string; readonly [field: string]: number | string }): void
}

/** Only tasks that run side by side send `ready`. */
type Mark = 'ready' | 'begin' | 'end'

/** What the parent reads while the child waits at either end of the measured window. */
export type AtMark = (mark: Mark) => Promise<void>

/** Runs one task in a fresh process, which ends with it. */
export function startChild(spec: ChildTask, atMark: AtMark = async () => {}): Child {
  const { contender, url, task, shape, options } = spec
  const { module } = SYSTEMS[contender.system]
  const values = {
    module,
    mode: contender.mode,
    library: libraryOf(contender),
    url,
    task,
    shape,
    options,
  }
  return startProcess({ what: `${contenderName(contender)}, ${task}`, values }, atMark)
}

export interface ProcessOptions extends ForkOptions {
  /** Its name in errors. */
  readonly what: string
  /** What child.mjs reads. */
  readonly values: object
}

/** Like `startChild`, for any module and task. */
export function startProcess({ what, values, ...options }: ProcessOptions, atMark: AtMark): Child {
  const child = fork(PROGRAM, [JSON.stringify(values)], {
    execArgv: [],
    stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
    ...options,
  })
  const send: Child['send'] = (message) => {
    child.send(message)
  }
  let begin: (() => void) | undefined
  const started = new Promise<void>((resolve) => {
    begin = resolve
  })
  const result = resultOf(child, what, async (mark) => {
    await atMark(mark)
    send({ type: 'go' })
    if (mark === 'begin') begin?.()
  })
  return { result, started, send }
}

function resultOf(child: ChildProcess, what: string, atMark: AtMark): Promise<ChildResult> {
  let result: ChildResult | undefined
  let errors = ''
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    errors = (errors + text).slice(-4_000)
  })
  return new Promise((resolve, reject) => {
    const fail = (error: unknown): void => {
      child.kill('SIGKILL')
      reject(new Error(`${what} failed: ${String(error)}\n${errors}`, { cause: error }))
    }
    child.on('message', (message: ChildMessage) => {
      if ('result' in message) result = message.result
      else atMark(message.mark).catch(fail)
    })
    child.on('error', fail)
    child.on('exit', (code) => {
      if (result === undefined) fail(`it ended with code ${code} and no result`)
      else resolve(result)
    })
  })
}

type ChildMessage = { readonly mark: Mark } | { readonly result: ChildResult }
