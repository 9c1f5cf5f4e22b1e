import { Inject } from '@nestjs/common'

/** The injection token of the client, for `inject`, `app.get` and `overrideProvider`. */
export const MILL: symbol = Symbol.for('millrace.mill')

/**
 * Injects the Millrace client into a constructor parameter or a property.
 *
 * @example
 * ```ts
 * import { Injectable } from '@nestjs/common'
 * import type { Mill } from 'millrace'
 * import { InjectMill } from 'millrace/nestjs'
 *
 * @Injectable()
 * class Users {
 *   constructor(@InjectMill() private readonly mill: Mill) {}
 * }
 * ```
 */
export function InjectMill(): PropertyDecorator & ParameterDecorator {
  return Inject(MILL)
}
