/**
 * A process may load several copies of this package, for example two versions in a monorepo. An
 * object created by one copy may be passed to another, which has its own classes and its own module
 * state. So objects are recognised by a symbol from the global registry, which all copies share.
 */

type Type = abstract new (...values: never[]) => object

/**
 * Makes `instanceof` true for objects of the same class from any copy. Classes are matched by the
 * names passed here, because bundlers rename them. The name is also set on the class: errors show
 * it, and the journal stores it.
 */
export function recogniseInAllCopies(types: Readonly<Record<string, Type>>): void {
  for (const [name, type] of Object.entries(types)) {
    const mark = Symbol.for(`millrace.${name}`)
    Object.defineProperty(type, 'name', { value: name, configurable: true })
    Object.defineProperty(type.prototype, mark, { value: true })
    Object.defineProperty(type, Symbol.hasInstance, {
      // A subclass of the application inherits this method, and must be checked as usual.
      value(this: unknown, value: unknown) {
        if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value)
        return typeof value === 'object' && value !== null && mark in value
      },
    })
  }
}

/** A value that all copies in this process share. The first copy that needs it creates it. */
export function shareWithAllCopies<T extends object>(name: string, create: () => T): T {
  const key = Symbol.for(`millrace.${name}`)
  const found: T | undefined = Reflect.get(globalThis, key)
  if (found !== undefined) return found
  const created = create()
  Reflect.set(globalThis, key, created)
  return created
}
