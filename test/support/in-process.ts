import { randomUUID } from 'node:crypto'
import { Readable, Writable } from 'node:stream'
import { format } from 'node:util'

/** The output and exit code of a program. */
export interface ProgramResult {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

export interface ProgramOptions {
  readonly args?: readonly string[] | undefined
  /** All of its environment. */
  readonly env?: NodeJS.ProcessEnv | undefined
  readonly input?: string | Uint8Array | undefined
}

const SIGNALS = ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGUSR2'] as const

let last: Promise<unknown> = Promise.resolve()

/**
 * Runs a built module as a program in this process, because starting a process takes longer than
 * most programs. It replaces the test's arguments, environment and streams, so one program runs at
 * a time. It ends when its module has been evaluated; signals and crashes need a real process.
 */
export function runInProcess(url: URL, options: ProgramOptions = {}): Promise<ProgramResult> {
  const result = last.then(() => run(url, options))
  last = result.catch(() => undefined)
  return result
}

async function run(
  url: URL,
  { args = [], env = process.env, input = '' }: ProgramOptions,
): Promise<ProgramResult> {
  const out = collector()
  const err = collector()
  const exitCode = process.exitCode
  const restore = replaceInProcess({
    argv: [process.execPath, url.pathname, ...args],
    env,
    stdin: Readable.from([Buffer.from(input)]),
    stdout: out.stream,
    stderr: err.stream,
  })
  // The test runner has its own console, which does not write to the streams.
  const { log } = console
  Object.assign(console, {
    log: (...values: unknown[]) => out.stream.write(`${format(...values)}\n`),
  })
  process.exitCode = undefined
  const listeners = new Set<unknown>(SIGNALS.flatMap((signal) => process.listeners(signal)))
  try {
    // Node runs a module again when its query string differs, but not what it imports. A number
    // would repeat: several test files share this process, and each may have its own copy of this
    // module.
    await import(/* @vite-ignore */ `${url.href}?run=${randomUUID()}`)
    return { code: Number(process.exitCode ?? 0), out: out.text(), err: err.text() }
  } finally {
    removeListeners(listeners)
    restore()
    Object.assign(console, { log })
    process.exitCode = exitCode
  }
}

/** Removes the signal listeners that the program added. */
function removeListeners(before: ReadonlySet<unknown>): void {
  for (const signal of SIGNALS) {
    const added = process.listeners(signal).filter((each) => !before.has(each))
    for (const each of added) process.off(signal, each)
  }
}

function replaceInProcess(values: Readonly<Record<string, unknown>>): () => void {
  const before = Object.keys(values).map(
    (name) => [name, Object.getOwnPropertyDescriptor(process, name) ?? {}] as const,
  )
  for (const [name, value] of Object.entries(values)) {
    Object.defineProperty(process, name, { value, configurable: true, enumerable: true })
  }
  return () => {
    for (const [name, property] of before) Object.defineProperty(process, name, property)
  }
}

function collector(): { readonly stream: Writable; text(): string } {
  const chunks: Buffer[] = []
  const stream = new Writable({
    write(chunk: Buffer, _encoding, done) {
      chunks.push(chunk)
      done()
    },
  })
  return { stream, text: () => Buffer.concat(chunks).toString() }
}
