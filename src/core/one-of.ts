/**
 * A union that accepts exactly one of its variants. Mixing keys of different variants is a compile
 * error.
 *
 * @example
 * ```ts
 * import type { Duration, OneOf } from 'millrace'
 *
 * type When = OneOf<{ delay?: Duration } | { at?: Date }> // { delay, at } does not compile
 * ```
 */
export type OneOf<
  Variants,
  All extends PropertyKey = Variants extends unknown ? keyof Variants : never,
> = Variants extends unknown
  ? Variants & { [Other in Exclude<All, keyof Variants>]?: undefined }
  : never
