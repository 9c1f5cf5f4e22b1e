/**
 * Set to true in the options of `jobs.failures` or in the `error` of a filter, it makes them compare only the name, status
 * and code of errors. Groups then have no message and no frame. The dashboard uses it for viewers who may not see payloads.
 * A registered symbol, because the client may come from another copy of the package.
 */
export const WITHOUT_MESSAGE: unique symbol = Symbol.for('millrace.errors.without-message')

export function isWithoutMessage(options: object): boolean {
  return Reflect.get(options, WITHOUT_MESSAGE) === true
}
