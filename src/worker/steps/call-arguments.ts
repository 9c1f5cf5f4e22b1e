import { JsonText } from '../../core/json-text.ts'
import { isObject, tagOf } from '../../core/objects.ts'
import { encodeOrThrow } from '../../core/schema.ts'
import type { Warn } from '../../core/warn.ts'
import type { Definition } from '../../jobs/define/definition.ts'

// A call creates its children only after it has read the log, and the handler may reuse its arguments meanwhile. So the
// call copies them. It validates nothing yet, because a replay must not fail for an input that it does not use.

/** An input as it was at the call: its JSON, or the error from encoding it. */
export class CopiedInput {
  readonly text: string | undefined
  readonly #error: unknown

  constructor(definition: Definition, input: unknown, warn: Warn) {
    try {
      const report = { warn, part: 'the input', name: definition.name }
      this.text = encodeOrThrow(definition, input, report)
    } catch (error) {
      this.#error = error
    }
  }

  /** What to pass to `prepareJob`. Throws the error from encoding. */
  restore(): JsonText {
    if (this.text === undefined) throw this.#error
    return new JsonText(this.text)
  }
}

/** Primitives cannot change, and need no copy. */
export function copyInput(definition: Definition, input: unknown, warn: Warn): unknown {
  return isObject(input) ? new CopiedInput(definition, input, warn) : input
}

// Reading these has no effects, unlike reading a generator or a cursor.
const COLLECTION_TAG = /^(?:Array|Set|Map)(?: Iterator)?$/

/** Whether the inputs are an array, a `Set` or a `Map`, or an iterator of one, such as `map.values()`. */
export function isCollection(inputs: object): inputs is Iterable<unknown> {
  return COLLECTION_TAG.test(tagOf(inputs))
}

/** Copies dates and nested options, such as `retry`. */
export function copyOptions<T extends object>(options: T): T {
  const copy = { ...options }
  for (const [name, value] of Object.entries(options)) {
    if (value instanceof Date) Reflect.set(copy, name, new Date(value))
    else if (isObject(value) && Object.getPrototypeOf(value) === Object.prototype)
      Reflect.set(copy, name, copyOptions(value))
  }
  return copy
}
