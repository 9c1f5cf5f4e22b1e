import { resolve } from 'node:path'
import { setTimeout } from 'node:timers'
import { pathToFileURL } from 'node:url'
import { isHandlers } from '../../index.ts'
import type { Fleet, Handlers, Mill, WorkerOptions } from '../../index.ts'
import { InvalidOptionError } from '../../errors.ts'
import { messageOf } from '../../core/error-message.ts'
import { isObject } from '../../core/objects.ts'

/** The exports of a module that `millrace work` uses. */
export interface WorkModule {
  readonly handlers: readonly Handlers<string>[]
  readonly options: WorkerOptions
}

/**
 * Imports a module and finds its handlers: all exports that `defineHandlers` created, under any name. If
 * there are none, it calls a function that gets the client or the fleet and returns handlers: the only exported
 * function, or the one named `handlers` or `default`.
 */
export async function importWorkModule(path: string, mill: Mill | Fleet): Promise<WorkModule> {
  const exported = await importModule(path, 'work')
  const { options = {} } = exported
  if (!isObject(options)) throw moduleError(path, 'its export "options" is not an object')
  const handlers = await findHandlers(exported, mill)
  if (handlers === undefined) throw moduleError(path, 'it exports no handlers')
  if (handlers.length === 0) throw moduleError(path, 'its function returns no handlers')
  return { handlers: [...new Set(handlers)], options }
}

type Exports = Readonly<Record<string, unknown>>

/** Imports a module of the user. `command` is for the message if Node cannot load it. */
export async function importModule(
  path: string,
  command: string,
  { option, example }: { option: string; example: string } = {
    option: 'module',
    example: './worker.js',
  },
): Promise<Exports> {
  const url = pathToFileURL(resolve(path)).href
  try {
    const exported: Exports = await import(url)
    return exported
  } catch (cause) {
    const why = importProblem(cause, url, { command, example })
    if (why === undefined) throw cause
    throw new InvalidOptionError(option, path, { text: why, cause })
  }
}

// Time for the module to send its last logs and spans.
const LINGER_MS = 2_000

/** A pool or a timer of the module would keep the process alive, and no signal comes to end it. */
export function exitSoon(): void {
  // A slow reader of a pipe must still get all the output.
  setTimeout(() => process.stdout.write('', () => process.exit()), LINGER_MS).unref()
}

// Explains why the import failed. Errors that the module itself throws are passed on unchanged.
function importProblem(
  cause: unknown,
  url: string,
  { command, example }: { command: string; example: string },
): string | undefined {
  const code = cause instanceof Error && 'code' in cause ? cause.code : undefined
  if (code === 'ERR_UNKNOWN_FILE_EXTENSION' || code === 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX') {
    return `${messageOf(cause)}. Compile the module, or run the command with a loader: node --import tsx node_modules/millrace/dist/cli/main.js ${command} …`
  }
  const isAbsent =
    code === 'ERR_MODULE_NOT_FOUND' && 'url' in Object(cause) && Object(cause).url === url
  return isAbsent
    ? `there is no such file. Pass its path relative to the current directory, like ${example}`
    : undefined
}

/** Undefined if the module exports neither handlers nor a function for them. */
export async function findHandlers(
  exported: Exports,
  mill: Mill | Fleet,
): Promise<readonly Handlers<string>[] | undefined> {
  const values = Object.values(exported).filter(isHandlers)
  if (values.length > 0) return values
  const functions = Object.values(exported).filter(isFactory)
  const named = [exported['handlers'], exported['default']].find(isFactory)
  const factory = named ?? (functions.length === 1 ? functions[0] : undefined)
  if (factory === undefined) return undefined
  const result: unknown = await factory(mill)
  return (Array.isArray(result) ? result : [result]).filter(isHandlers)
}

type Factory = (mill: Mill | Fleet) => unknown

function isFactory(value: unknown): value is Factory {
  return typeof value === 'function'
}

function moduleError(path: string, why: string): InvalidOptionError {
  return new InvalidOptionError('module', path, `${why}. ${EXPORT_HINT}`)
}

const EXPORT_HINT = `Export handlers:

  export const mail = defineHandlers().handle(welcome, async (input, run) => { … })
  export const handlers = (mill) => defineHandlers().handle(…)   // or a function, if handlers need the client
  export const options = { concurrency: 20 }                      // optional: WorkerOptions
`
