import { compileFunction } from 'node:vm'
import * as openTelemetry from '@opentelemetry/api'
import * as millrace from 'millrace'
import type { Handlers, JobKind, Run } from 'millrace'
import * as zod from 'zod'
import { parseCode } from './parse.ts'
import { findSource, sourcesIn } from './sources.ts'
import type { Location } from './sources.ts'

/** Values by name. They supply what a page assumes, and replace what it declares or imports. */
export type Fakes = Readonly<Record<string, unknown>>

export interface LoadedCode {
  /** The handlers that the snippet registers. The program around them does not run. */
  handlers(): Handlers<string>[]
  /** The value of a top-level name. */
  get<Value = JobKind>(name: string): Value
  /** Runs the whole snippet, and returns the expression `result`. */
  execute<Value>(run?: Run, result?: string): Promise<Value>
}

const DEFAULTS: Fakes = {
  modules: { millrace, 'millrace/define': millrace, zod, '@opentelemetry/api': openTelemetry },
  // A handler list has the same methods as a worker, and can be drained.
  mill: { worker: () => millrace.defineHandlers() },
  // A forgotten fake must reach neither the network nor the test's process.
  fetch: undefined,
  process: undefined,
}

/** Loads a snippet. Names come from the fakes, the snippet or its page, and are evaluated on first use. */
export function loadCode(location: Location, fakes: Fakes = {}): LoadedCode {
  const { path, line, code } = findSource(location)
  const own = parseCode(code)
  const earlier = sourcesIn(path).filter((source) => source.line < line)
  const declarations = new Map([
    ...earlier.flatMap((source) => parseCode(source.code).declarations),
    ...own.declarations,
  ])
  const scope = { ...DEFAULTS, ...fakes }

  function evaluate<Value>(expression: string): Value {
    const options = { contextExtensions: [scope], filename: `${path} line ${line}` }
    return compileFunction(`return (${expression})`, [], options)()
  }

  for (const [name, expression] of declarations) {
    if (name in scope) continue
    let value: unknown
    Object.defineProperty(scope, name, { get: () => (value ??= evaluate(expression)) })
  }

  return {
    handlers: () => own.handlers.map(evaluate<Handlers<string>>),
    get: evaluate,
    execute<Value>(run?: Run, result = '') {
      const wrapper = `async (run) => {\n${own.body}\nreturn ${result}\n}`
      return evaluate<(run?: Run) => Promise<Value>>(wrapper)(run)
    },
  }
}
