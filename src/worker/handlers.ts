import { definitionOf } from '../jobs/define/definition.ts'
import type { JobKind, NameOf, ParsedOf, ResultOf } from '../jobs/define/kind.ts'
import { InvalidOptionError, UnknownKindError } from '../errors.ts'
import { shareWithAllCopies } from '../core/copies.ts'
import type { OutboxDefinition } from '../core/contracts/message-producer.ts'
import { checkOptions } from '../core/names.ts'
import { createDelivery } from './deliver.ts'
import type { Deliver } from './deliver.ts'
import { checkMiddleware, compose } from './middleware.ts'
import type { Chain, Middleware } from './middleware.ts'
import type { Paused, Run } from './run/run.ts'
import { checkBatching, joiningHandler } from './batch/batch-handler.ts'
import type {
  AnyBatchHandler,
  BatchHandler,
  Batching,
  BatchSettings,
} from './batch/batch-handler.ts'

/** What a handler may return: its result or what `run.pause` returned, or a promise of either. */
export type HandlerReturn<Result> = Result | Paused | Promise<Result | Paused>

/** Runs a job. When it returns, the job is completed; when it throws, the run has failed. */
export type Handler<K extends JobKind> = (
  input: ParsedOf<K>,
  run: Run<K>,
) => HandlerReturn<ResultOf<K>>

/**
 * When a shutdown aborts `run.signal`: at once (`'at-stop'`), so that a long job can stop at a checkpoint,
 * or when the grace period ends (`'after-grace'`), so that a short request can finish.
 */
export type AbortMode = 'at-stop' | 'after-grace'

export interface HandlerOptions {
  /** When a shutdown aborts `run.signal`. Default: the worker's `abort`. */
  abort?: AbortMode | undefined
  /** How many jobs of this kind may run at once in a worker. Default: as many as the worker's `concurrency`. */
  concurrency?: number | undefined
  /** Runs around this handler, inside the middleware of its list and its worker. The first is outermost. */
  middleware?: readonly Middleware[] | undefined
}

/** The options of `handleMany`. Here `concurrency` counts batches. A batch takes one slot of its worker. */
export interface BatchOptions extends HandlerOptions, Batching {}

export interface HandlersOptions {
  /** Runs around each handler of this list, inside the middleware of the worker. The first is outermost. */
  middleware?: readonly Middleware[] | undefined
}

/**
 * Handlers that several workers can share, and that `millrace work <module>` can run.
 *
 * @example
 * export const mailHandlers = defineHandlers().handle(welcome, async ({ userId }, run) => {
 *   await mailer.send(userId, { signal: run.signal })
 * })
 */
export interface Handlers<Names extends string = never> {
  /** Adds the handler of a kind. Throws `UnknownKindError` if there is one already; in a chain that does not compile. */
  handle<K extends JobKind>(
    kind: K,
    handler: Once<K, Names>,
    options?: HandlerOptions,
  ): Handlers<Names | NameOf<K>>
  /**
   * Adds a handler that gets many jobs of a kind in one call. Each job keeps its own outcome, retries and record.
   *
   * @example
   * defineHandlers().handleMany(index, (jobs) => search.add(jobs.map(({ input }) => input)), { size: 100 })
   */
  handleMany<K extends JobKind>(
    kind: K,
    handler: Once<K, Names, BatchHandler<K>>,
    options: BatchOptions,
  ): Handlers<Names | NameOf<K>>
  /** Adds the function that delivers the messages of an outbox. Throws `UnknownKindError` if there is one already. */
  deliver<O extends OutboxDefinition>(
    outbox: O,
    deliver: Deliver<O>,
    options?: HandlerOptions,
  ): Handlers<Names | O['name']>
}

export type Once<K extends JobKind, Names extends string, H = Handler<K>> =
  string extends NameOf<K>
    ? H
    : NameOf<K> extends Names
      ? `the kind "${NameOf<K>}" already has a handler here`
      : H

/** A kind and its handler. */
export interface HandledKind {
  readonly kind: JobKind
  /** What the worker calls. It includes the middleware. */
  readonly handler: Handler<JobKind>
  /** What `handler` was composed from, if there is middleware. */
  readonly chain?: Chain
  readonly concurrency: number | null
  /** Undefined: that of the worker. */
  readonly abort?: AbortMode | undefined
  /** Only for `handleMany`. */
  readonly batch?: BatchSettings
  readonly batchHandler?: AnyBatchHandler
}

/**
 * Creates a list of handlers. `handle` and `deliver` return a new list and leave the old one as it
 * is.
 */
export function defineHandlers(options: HandlersOptions = {}): Handlers {
  checkOptions('defineHandlers()', options, ['middleware'])
  return handlersOf(new Map(), checkMiddleware(options.middleware))
}

const contents = shareWithAllCopies(
  'handlers',
  () => new WeakMap<object, ReadonlyMap<string, HandledKind>>(),
)

function handlersOf<Names extends string>(
  handled: ReadonlyMap<string, HandledKind>,
  middleware: readonly Middleware[],
): Handlers<Names> {
  const add = <More extends string>(added: HandledKind): Handlers<More> =>
    handlersOf(withHandler(handled, withMiddleware(added, middleware)), middleware)
  const handlers: Handlers<Names> = {
    handle: (kind, handler, options) => add(handledKind(kind, handler, options)),
    handleMany: (kind, handler, options) => add(batchedKind(kind, handler, options)),
    deliver: (outbox, deliver, options) => add(deliveredKind(outbox, deliver, options)),
  }
  contents.set(handlers, handled)
  return handlers
}

/** The kinds of such a list. Throws `InvalidOptionError` for anything else. */
export function handledKindsOf(handlers: unknown): ReadonlyMap<string, HandledKind> {
  const handled = isObject(handlers) ? contents.get(handlers) : undefined
  if (handled === undefined) {
    throw new InvalidOptionError('handlers', handlers, 'pass what defineHandlers() returned')
  }
  return handled
}

/** True for values that `defineHandlers()` returned. */
export function isHandlers(value: unknown): value is Handlers<string> {
  return isObject(value) && contents.has(value)
}

export function handledKind(
  kind: JobKind,
  handler: unknown,
  options: HandlerOptions = {},
): HandledKind {
  definitionOf(kind)
  if (!isHandler(handler)) {
    throw new InvalidOptionError('handler', handler, `pass a function for kind "${kind.name}"`)
  }
  checkOptions('handle()', options, ['concurrency', 'middleware', 'abort'])
  const { concurrency } = options
  if (concurrency !== undefined && !(Number.isInteger(concurrency) && concurrency > 0)) {
    throw new InvalidOptionError('concurrency', concurrency, 'pass an integer of at least 1')
  }
  const handled = {
    kind,
    handler,
    concurrency: concurrency ?? null,
    abort: checkAbortMode(options.abort),
  }
  return withMiddleware(handled, checkMiddleware(options.middleware))
}

export function batchedKind(kind: JobKind, handler: unknown, options: BatchOptions): HandledKind {
  definitionOf(kind)
  if (!isBatchHandler(handler))
    throw new InvalidOptionError('handler', handler, `pass a function for kind "${kind.name}"`)
  checkOptions('handleMany()', options, [
    'size',
    'within',
    'perGroup',
    'concurrency',
    'middleware',
    'abort',
  ])
  const { size: _size, within: _within, perGroup: _perGroup, ...ofHandler } = options
  const handled = handledKind(kind, joiningHandler(handler), ofHandler)
  return {
    ...handled,
    concurrency: null,
    batch: { ...checkBatching(options), concurrency: handled.concurrency },
    batchHandler: handler,
  }
}

export function checkAbortMode(value: unknown): AbortMode | undefined {
  if (value === undefined || value === 'at-stop' || value === 'after-grace') return value
  throw new InvalidOptionError('abort', value, "pass 'at-stop' or 'after-grace'")
}

/** Puts middleware around what the handler has already. Without any, the handler stays as it is. */
export function withMiddleware(handled: HandledKind, outer: readonly Middleware[]): HandledKind {
  if (outer.length === 0) return handled
  const { handler, middleware } = handled.chain ?? { handler: handled.handler, middleware: [] }
  const chain = { handler, middleware: [...outer, ...middleware] }
  return { ...handled, handler: compose(chain), chain }
}

/** An outbox is a kind of job as well. */
export function deliveredKind(
  outbox: OutboxDefinition,
  deliver: unknown,
  options?: HandlerOptions,
): HandledKind {
  const { kind, handler } = createDelivery(outbox, deliver)
  return handledKind(kind, handler, options)
}

export function withHandler(
  handled: ReadonlyMap<string, HandledKind>,
  added: HandledKind,
): ReadonlyMap<string, HandledKind> {
  if (handled.has(added.kind.name)) {
    throw new UnknownKindError(
      added.kind.name,
      'already has a handler here. Remove one of the two.',
    )
  }
  return new Map(handled).set(added.kind.name, added)
}

function isHandler(value: unknown): value is Handler<JobKind> {
  return typeof value === 'function'
}

function isBatchHandler(value: unknown): value is AnyBatchHandler {
  return typeof value === 'function'
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}
