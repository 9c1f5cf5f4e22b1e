import type { StreamDefinition, StreamSource } from '../core/contracts/event-producer.ts'
import { checkName } from '../core/names.ts'
import { checkOptions } from '../core/options.ts'
import { checkSchema } from '../core/schema.ts'
import type { MustStoreJson, Schema, SchemaIn, SchemaOut } from '../core/schema.ts'
import { InvalidOptionError } from '../errors.ts'

/** Options for `defineStream`. */
export interface StreamOptions<S extends Schema> {
  /** The schema of each event's data: a Standard Schema, `typed<T>()` or `jsonOf<T>()`. */
  data: S & MustStoreJson<S, 'data'>
}

/**
 * Defines a stream of events. Export it, and use it both to publish and to read. The data of an
 * event is validated when it is published, stored with its defaults, and parsed again by the reader's
 * schema.
 *
 * Throws `InvalidNameError` for a name that is blank, longer than 200 bytes or begins with
 * `millrace.`, and `InvalidOptionError` if `data` is not a schema.
 *
 * @example
 * ```ts
 * import { defineStream } from 'millrace'
 * import { z } from 'zod'
 *
 * export const orders = defineStream('orders', {
 *   data: z.object({ orderId: z.string(), status: z.enum(['placed', 'paid', 'shipped']) }),
 * })
 * ```
 */
export function defineStream<const Name extends string, S extends Schema>(
  name: Name,
  options: StreamOptions<S>,
): StreamDefinition<{ name: Name; input: SchemaIn<S>; data: SchemaOut<S> }> {
  type Types = { name: Name; input: SchemaIn<S>; data: SchemaOut<S> }
  checkName('stream', name)
  const checked = checkOptions(`defineStream(${JSON.stringify(name)})`, options, ['data'])
  const stream: StreamDefinition<Types> & Defined = {
    name,
    [source]: Object.freeze({ name, data: checkSchema('data', checked['data']) }),
  }
  // Hides it from `Object.keys` and logs: only Millrace reads it.
  Object.defineProperty(stream, source, { enumerable: false })
  return Object.freeze(stream)
}

/** Returns what `defineStream` stored. Throws `InvalidOptionError` for any other value. */
export function sourceOf(stream: StreamDefinition): StreamSource {
  if (isDefined(stream)) return stream[source]
  throw new InvalidOptionError(
    'stream',
    stream,
    'it is not a stream. Pass what defineStream() returned, not a name.',
  )
}

// In the global registry of symbols, because a process may load two copies of this package.
const source: unique symbol = Symbol.for('millrace.stream')

interface Defined {
  readonly [source]: StreamSource
}

function isDefined(stream: unknown): stream is Defined {
  return typeof stream === 'object' && stream !== null && source in stream
}
