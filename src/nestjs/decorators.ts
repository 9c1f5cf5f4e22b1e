import { defineHandlers, InvalidOptionError } from '../index.ts'
import type {
  BatchHandler,
  BatchOptions,
  Deliver as DeliverFunction,
  Handler,
  HandlerOptions,
  Handlers,
  JobKind,
  OutboxDefinition,
} from '../index.ts'

/** A method decorator that compiles only on a method of type `Expected`. */
export type HandlerDecorator<Expected> = <Method extends Expected>(
  prototype: object,
  method: string | symbol,
  descriptor: TypedPropertyDescriptor<Method>,
) => void

/**
 * Makes a method of a provider or controller the handler of a kind.
 *
 * @example
 * ```ts
 * import type { ParsedOf, Run } from 'millrace'
 * import { Handle } from 'millrace/nestjs'
 *
 * class Mailer {
 *   @Handle(welcome, { concurrency: 5 })
 *   async send({ userId }: ParsedOf<typeof welcome>, run: Run<typeof welcome>) {
 *     await sendMail(userId, { idempotencyKey: run.id, signal: run.signal })
 *   }
 * }
 * ```
 */
export function Handle<K extends JobKind>(
  kind: K,
  options?: HandlerOptions,
): HandlerDecorator<Handler<K>> {
  return createDecorator(kind, (handlers, call) => handlers.handle<JobKind>(kind, call, options))
}

/**
 * Makes a method of a provider or controller handle many jobs of a kind in one call, as
 * `handleMany` does.
 *
 * @example
 * ```ts
 * import type { BatchJob } from 'millrace'
 * import { HandleMany } from 'millrace/nestjs'
 *
 * class Indexer {
 *   @HandleMany(index, { size: 100, within: '50ms' })
 *   async add(jobs: readonly BatchJob<typeof index>[]) {
 *     await search.upsert(jobs.map(({ input }) => input))
 *   }
 * }
 * ```
 */
export function HandleMany<K extends JobKind>(
  kind: K,
  options: BatchOptions,
): HandlerDecorator<BatchHandler<K>> {
  return createDecorator(
    kind,
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the worker checks what the method returns
    (handlers, call) => handlers.handleMany<JobKind>(kind, call as BatchHandler<JobKind>, options),
    (jobs, batch) => ({ jobs, batch }),
  )
}

/**
 * Makes a method of a provider or controller deliver the messages of an outbox.
 *
 * @example
 * ```ts
 * import type { Delivery } from 'millrace'
 * import { Deliver } from 'millrace/nestjs'
 *
 * class Webhooks {
 *   @Deliver(webhooks)
 *   async post(message: { orderId: string; status: string }, { id, signal }: Delivery) {
 *     const headers = { 'content-type': 'application/json', 'idempotency-key': id }
 *     const body = JSON.stringify(message)
 *     const response = await fetch(url, { method: 'POST', redirect: 'manual', headers, body, signal })
 *     if (!response.ok) throw new Error(`the receiver responded with ${response.status}`)
 *   }
 * }
 * ```
 */
export function Deliver<O extends OutboxDefinition>(
  outbox: O,
  options?: HandlerOptions,
): HandlerDecorator<DeliverFunction<O>> {
  return createDecorator(outbox, (handlers, call) => handlers.deliver(outbox, call, options))
}

/** Calls a decorated method. */
export type MethodCall = (...args: readonly unknown[]) => unknown

export interface DecoratedMethod {
  readonly kind: string
  readonly method: string | symbol
  readonly addTo: (handlers: Handlers<string>, call: MethodCall) => Handlers<string>
  /** What `@Inject(REQUEST)` gives a provider with a scope, for the arguments of a call. */
  readonly requestOf: (...args: readonly unknown[]) => object
}

// The prototype keeps the list, because other decorators may replace the method's function.
const METHODS = Symbol.for('millrace.methods')

function createDecorator(
  kind: { readonly name: string },
  addTo: DecoratedMethod['addTo'],
  requestOf: DecoratedMethod['requestOf'] = (input, run) => ({ input, run }),
): HandlerDecorator<unknown> {
  // A wrong kind or option throws here, where the stack names the application's file.
  addTo(defineHandlers(), () => undefined)
  return (prototype, method, descriptor) => {
    if (typeof prototype !== 'object' || typeof descriptor?.value !== 'function') {
      throw new InvalidOptionError(
        'handler',
        kind.name,
        'decorate a method that is not static, and set experimentalDecorators in tsconfig.json.',
      )
    }
    const value = [...ownMethods(prototype), { kind: kind.name, method, addTo, requestOf }]
    Object.defineProperty(prototype, METHODS, { value, configurable: true })
  }
}

/** Includes inherited methods, unless a subclass decorates them again. */
export function decoratedMethods(object: unknown): readonly DecoratedMethod[] {
  if (typeof object !== 'object' || object === null) return []
  const own = ownMethods(object)
  const inherited = decoratedMethods(Object.getPrototypeOf(object))
  return [...own, ...inherited.filter(({ method }) => own.every((each) => each.method !== method))]
}

function ownMethods(prototype: object): readonly DecoratedMethod[] {
  // Some providers are proxies that return a value for any property, or throw outside of a request.
  return Object.getOwnPropertyDescriptor(prototype, METHODS)?.value ?? []
}
