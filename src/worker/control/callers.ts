import { inSection } from '../../core/run-scope.ts'
import { joiningHandler } from '../batch/batch-handler.ts'
import type { HandledKind } from '../handlers.ts'
import { compose } from '../middleware.ts'
import { isThenable } from '../run/run-values.ts'

/**
 * Finds out whether a run awaits the current code, so that `pause()` does not wait for its own caller. An
 * `AsyncLocalStorage` around every handler would slow down all promises of the process before Node 24. Instead the worker
 * awaits each handler in a function with a unique name, which an async stack trace shows (docs/adr/0038).
 */
export interface Callers {
  /** The same kind, with its handler and middleware marked. */
  mark(handled: HandledKind): HandledKind
  /** To be called in an async function, after an `await`. Undefined: no run awaits that function. */
  current(): Caller | undefined
}

export interface Caller {
  /** Undefined: the stack trace ends in a step or a transaction, before the marker of its handler. */
  readonly kind: string | undefined
}

const MARKER_PREFIX = 'awaitMillraceRun'
// The functions that await the callback of a step and of `run.transaction`.
const SECTIONS: ReadonlySet<string> = new Set([inSection.name, 'lockAndSettle'])
let markerCount = 0

export function createCallers(): Callers {
  const kindByMarker = new Map<string, string>()
  return {
    mark(handled) {
      markerCount += 1
      const marker = `${MARKER_PREFIX}${markerCount}`
      kindByMarker.set(marker, handled.kind.name)
      return withMarker(handled, marker)
    },
    current() {
      const names = awaitingFunctions()
      const marker = names.find((name) => name.startsWith(MARKER_PREFIX))
      if (marker === undefined)
        return names.some((name) => SECTIONS.has(name)) ? { kind: undefined } : undefined
      const kind = kindByMarker.get(marker)
      return kind === undefined ? undefined : { kind }
    },
  }
}

/** A stack trace ends at a promise with several listeners, as there is around each middleware. So each is marked. */
function withMarker(handled: HandledKind, marker: string): HandledKind {
  const awaitRun = named(marker, async (result: PromiseLike<unknown>) => await result)

  function marked<A, B, Result>(call: (a: A, b: B) => Result): (a: A, b: B) => unknown {
    return named(call.name, (a: A, b: B) => {
      const result = call(a, b)
      return isThenable(result) ? awaitRun(result) : result
    })
  }

  const { chain, batchHandler } = handled
  const handler =
    batchHandler === undefined
      ? marked(chain?.handler ?? handled.handler)
      : joiningHandler(marked(batchHandler))
  if (chain === undefined) return { ...handled, handler }
  return { ...handled, handler: compose({ handler, middleware: chain.middleware.map(marked) }) }
}

function named<F extends object>(name: string, fn: F): F {
  return Object.defineProperty(fn, 'name', { value: name })
}

/** The names of the functions on the stack, and of the async functions that await them. */
function awaitingFunctions(): readonly string[] {
  const { stackTraceLimit, prepareStackTrace } = Error
  let names: readonly string[] = []
  // `Reflect.set` does not throw if the process has frozen `Error`.
  Reflect.set(Error, 'stackTraceLimit', Number.POSITIVE_INFINITY)
  Reflect.set(Error, 'prepareStackTrace', (_error: Error, frames: readonly NodeJS.CallSite[]) => {
    names = frames.map((frame) => frame.getFunctionName() ?? '')
  })
  // Reading the stack calls that function.
  void new Error('the callers of pause()').stack
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  Reflect.set(Error, 'prepareStackTrace', prepareStackTrace)
  return names
}
