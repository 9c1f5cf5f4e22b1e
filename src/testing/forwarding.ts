/**
 * Forwards each property that `own` lacks to whichever object `current` returns at the time of use.
 * So an application keeps one client while `reset()` replaces the client behind it. Methods are
 * plain properties, which the spies of test runners can replace.
 */
export function withForwarding<Own extends object, Target extends object>(
  own: Own,
  current: () => Target,
): Own & Target {
  const first = current()
  for (const key of [...Reflect.ownKeys(first), ...Reflect.ownKeys(Object.getPrototypeOf(first))]) {
    if (key in own) continue
    const get = (): unknown => Reflect.get(current(), key)
    const value = (...args: unknown[]): unknown => Reflect.apply(Object(get()), current(), args)
    const descriptor = typeof get() === 'function' ? { value, writable: true } : { get }
    Object.defineProperty(own, key, { ...descriptor, configurable: true, enumerable: true })
  }
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the loop has added the properties
  return own as Own & Target
}
