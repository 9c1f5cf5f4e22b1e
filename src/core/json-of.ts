/**
 * The type of `JSON.parse(JSON.stringify(value))` for a value of type `T`. A `bigint`, `Map`,
 * `Set`, `ArrayBuffer` or typed array remains in the type, so that a definition with one does not compile:
 * a `bigint` cannot be serialised, and the others would not come back as they are.
 *
 * @example
 * ```ts
 * import type { JsonOf } from 'millrace'
 *
 * type Stored = JsonOf<{ at: Date; format(): string }> // { at: string }
 * ```
 */
export type JsonOf<T> = unknown extends T
  ? T
  : T extends Unchanged
    ? T
    : T extends { toJSON(...key: never[]): infer Returned }
      ? Written<Returned>
      : Written<T>

type Unchanged =
  | string
  | number
  | boolean
  | null
  | readonly Unchanged[]
  | { readonly [key: string]: Unchanged | undefined }

type Omitted = symbol | ((...values: never[]) => unknown)

type Unwritable =
  | ReadonlyMap<unknown, unknown>
  | ReadonlySet<unknown>
  | ArrayBufferLike
  | ArrayBufferView
  | RegExp
  | PromiseLike<unknown>

/** `JSON.stringify` does not call the `toJSON` of what a `toJSON` has returned. */
type Written<T> = T extends Unchanged | Unwritable
  ? T
  : T extends Omitted
    ? undefined
    : T extends readonly unknown[]
      ? Items<T>
      : T extends object
        ? { [Key in keyof T as WrittenKey<Key, T[Key]>]: JsonOf<T[Key]> }
        : T

// An array type is resolved lazily, which a recursive type needs. A mapped type keeps the positions of a tuple.
type Items<T extends readonly unknown[]> = '0' extends keyof T
  ? { [Index in keyof T]: NullForUndefined<JsonOf<T[Index]>> }
  : NullForUndefined<JsonOf<T[number]>>[]

type NullForUndefined<T> = T extends undefined ? null : T

type WrittenKey<Key, Value> = Key extends symbol
  ? never
  : unknown extends Value
    ? Key
    : [Value] extends [Omitted | undefined]
      ? never
      : Key
