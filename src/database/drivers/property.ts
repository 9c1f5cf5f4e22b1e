/**
 * Reads a property of an object of unknown shape, such as the options of a pool or the client of a
 * library. Returns undefined if `holder` is not an object.
 */
export function property(holder: unknown, name: string): unknown {
  return isHolder(holder) ? Reflect.get(holder, name) : undefined
}

/** The property if it is a non-empty string. */
export function textProperty(holder: unknown, name: string): string | undefined {
  const value = property(holder, name)
  return typeof value === 'string' && value !== '' ? value : undefined
}

export function has(holder: unknown, name: string): boolean {
  return property(holder, name) !== undefined
}

export function hasMethod(holder: unknown, name: string): boolean {
  return typeof property(holder, name) === 'function'
}

/** Calls the method if it exists. */
export function callMethod(holder: unknown, name: string, ...values: readonly unknown[]): unknown {
  const method = property(holder, name)
  return typeof method === 'function' ? Reflect.apply(method, holder, values) : undefined
}

/** Describes a value in an error: by the name of its class, without its content. */
export function nameOf(value: unknown): unknown {
  return property(property(value, 'constructor'), 'name') ?? value
}

function isHolder(value: unknown): value is object {
  return (typeof value === 'object' && value !== null) || typeof value === 'function'
}
