import { isFunction } from '../core/objects.ts'
import { InvalidOptionError } from '../errors.ts'
import { isInstance } from './is-instance.ts'
import { pausedValue } from './run/handler/public-types.ts'
import type { Run } from './run/handler/public-types.ts'
import { raceWithAbandonment } from './run/handler/abandonment.ts'

/** The first argument of a middleware: the input and the run that the handler will receive. */
export interface MiddlewareContext {
  /** The input of the job, or the message of an outbox, as parsed by its schema. */
  readonly input: unknown
  readonly run: Run
}

/**
 * A function that wraps handlers. `next()` calls the handler, and resolves or rejects as the
 * handler does.
 *
 * The handler's result or error determines the outcome of the run, even if the middleware catches
 * the error. To fail the run with a different error, throw it. A middleware that does not call
 * `next()` must throw or return `run.pause(…)`.
 *
 * In a workflow, `next()` also resolves when the run is suspended, and rejects with the error of a
 * step that will be retried. The outcome of the run is already fixed at that point.
 *
 * @example
 * ```ts
 * import type { Middleware } from 'millrace'
 *
 * const logErrors: Middleware = ({ run }, next) =>
 *   next().catch((error: unknown) => console.error(run.id, error))
 * mill.worker({ middleware: [logErrors] })
 * ```
 */
export type Middleware = (context: MiddlewareContext, next: () => Promise<unknown>) => unknown

type AnyHandler = (input: unknown, run: Run) => unknown

/** A handler as the application wrote it, and all middleware around it, outermost first. */
export interface Chain {
  readonly handler: AnyHandler
  readonly middleware: readonly Middleware[]
}

/** Checks the option `middleware`, and copies the array. Throws `InvalidOptionError`. */
export function checkMiddleware(value: unknown = []): readonly Middleware[] {
  const list: readonly unknown[] | undefined = Array.isArray(value) ? [...value] : undefined
  if (list?.every(isFunction<Middleware>)) return list
  throw new InvalidOptionError(
    'middleware',
    value,
    'pass an array of functions, such as [({ input, run }, next) => next()]',
  )
}

type Layer = (context: MiddlewareContext) => Promise<unknown>

/** Composes a chain into one handler, so the worker needs to know nothing of middleware. */
export function compose({ handler, middleware }: Chain): AnyHandler {
  const outermost = middleware.reduceRight<Layer>(
    (inner, each) => (context) => callMiddleware(each, context, inner),
    (context) => callHandler(handler, context),
  )
  return (input, run) => outermost({ input, run })
}

/** The method by which a run learns that its middleware calls the handler. Registered, like `onAbandoned`. */
export const onHandlerStart: unique symbol = Symbol.for('millrace.onHandlerStart')

/** The method by which a run learns that its handler has returned. The handler's work ends when its result settles. */
export const onHandlerReturn: unique symbol = Symbol.for('millrace.onHandlerReturn')

/** The innermost `next()`: the only place where a chain calls its handler. */
async function callHandler(
  handler: AnyHandler,
  { input, run }: MiddlewareContext,
): Promise<unknown> {
  if (onHandlerStart in run && typeof run[onHandlerStart] === 'function') run[onHandlerStart]()
  return await raceWithAbandonment(run, finishHandler(run, handler(input, run)))
}

async function finishHandler(run: Run, result: unknown): Promise<unknown> {
  const returned = await result
  // The worker counts a returned error as a failure, so middleware must see one too.
  if (isInstance(returned, Error)) throw returned
  // Before the middleware continues: a branch that has lost a race may start another step meanwhile.
  if (onHandlerReturn in run && typeof run[onHandlerReturn] === 'function')
    await run[onHandlerReturn]()
  return returned
}

async function callMiddleware(
  middleware: Middleware,
  context: MiddlewareContext,
  inner: Layer,
): Promise<unknown> {
  let running: Promise<unknown> | undefined
  let hasReturned = false
  const next = (): Promise<unknown> => {
    const called =
      running === undefined && !hasReturned
        ? (running = inner(context))
        : Promise.reject(misuse(middleware, ONLY_ONCE))
    // A middleware that does not await the promise must not end the process.
    called.catch(() => undefined)
    return called
  }
  let returned: unknown
  try {
    returned = await middleware(context, next)
  } catch (error) {
    hasReturned = true
    // The job must not be retried while its handler is still running.
    await running?.catch(() => undefined)
    throw error
  }
  hasReturned = true
  if (running !== undefined) return running
  if (returned === pausedValue()) return returned
  throw misuse(middleware, NOT_CALLED)
}

const ONLY_ONCE =
  'it may call next() only once, before it returns. To run the handler again, let the run fail: the worker retries it.'
const NOT_CALLED =
  'it returned without calling next(), so the handler did not run. Call next(), throw, or return run.pause().'

function misuse({ name }: Middleware, rule: string): InvalidOptionError {
  return new InvalidOptionError('middleware', name === '' ? 'an anonymous function' : name, rule)
}
