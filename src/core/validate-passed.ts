import { decodeJson } from './json.ts'
import { plainValue } from './json-text.ts'
import { isObject } from './objects.ts'
import { validate } from './schema.ts'
import type { Schema } from './schema.ts'

const asyncSchemas = new WeakSet<Schema>()

/**
 * Like `validate`, for a value that the caller may change once the call has returned, and the text that is stored for it.
 *
 * An asynchronous schema may read the value later, so it gets a copy. A schema does not declare that it is one. So the
 * first time that it returns a promise, it runs again. A copy for every schema would slow down all other calls.
 */
export function validatePassed(
  schema: Schema,
  name: string,
  passed: { readonly value: unknown; readonly text: string },
): unknown {
  const value = plainValue(passed.value)
  if (value !== passed.value || !isObject(value)) return validate(schema, name, value)
  if (!asyncSchemas.has(schema)) {
    const parsed = validate(schema, name, value)
    if (!(parsed instanceof Promise)) return parsed
    parsed.catch(() => undefined)
    asyncSchemas.add(schema)
  }
  return validate(schema, name, decodeJson(passed.text))
}
