import { InvalidInputError, InvalidOptionError } from '../errors.ts'
import type { InputIssue } from '../errors.ts'
import {
  decodeJson,
  encodeJson,
  refuseCollections,
  stringifyJson,
  UnencodableError,
} from './json.ts'
import type { MustBeJson } from './json.ts'
import type { JsonOf } from './json-of.ts'
import { reportLosses } from './lost-data.ts'
import type { LossReport } from './lost-data.ts'
import { asRefusal, isRefusal } from './refusal.ts'
import { bigintAdvice } from './rounded-integers.ts'

/**
 * A schema that implements Standard Schema v1, as those of zod, valibot and arktype do. `In` is the
 * type that it accepts, and `Out` the type that it returns. The interface is declared here so that
 * Millrace needs no package for it.
 */
export interface Schema<In = unknown, Out = unknown> {
  readonly '~standard': {
    readonly version: 1
    readonly vendor: string
    readonly validate: (value: unknown) => SchemaResult<Out> | Promise<SchemaResult<Out>>
    readonly types?: { readonly input: In; readonly output: Out } | undefined
  }
}

/** The result of validating a value with a Standard Schema: the parsed value, or the issues. */
export type SchemaResult<Out> =
  | { readonly value: Out; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

/** A validation problem that a Standard Schema reports. */
export interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** The input type of a schema. */
export type SchemaIn<S extends Schema> = NonNullable<S['~standard']['types']>['input']

/** The output type of a schema. */
export type SchemaOut<S extends Schema> = NonNullable<S['~standard']['types']>['output']

/** The type of the schema that `jsonOf<T>()` returns. */
export interface JsonOfSchema<T> extends Schema<T, JsonOf<T>> {
  readonly '~stringifies': unknown
}

/**
 * In generic code the compiler cannot know whether a schema is a `jsonOf`. With this type in that branch of a condition, it
 * still lets such code treat what was stored as what was passed. No value gets this type.
 */
// oxlint-disable-next-line typescript/no-explicit-any -- only `any` can be assigned to a type parameter
export type Undecided = any

/**
 * The type of what is stored for a schema: its input, or the JSON form of the input with `jsonOf`.
 */
export type SchemaStored<S extends Schema> = S extends { readonly '~stringifies': Undecided }
  ? SchemaOut<S> & S['~stringifies']
  : SchemaIn<S>

/** Like `MustBeJson`, for what is stored for a schema. */
export type MustStoreJson<S extends Schema, Where extends string> =
  | MustBeJson<SchemaIn<S>, Where>
  | (S extends { readonly '~stringifies': unknown } ? MustBeJson<SchemaOut<S>, Where> : never)

/**
 * Declares a type without validating it at run time. Use it wherever a schema is expected. For a
 * type that contains a `Date`, use `jsonOf`.
 *
 * @example
 * ```ts
 * import { defineJob, typed } from 'millrace'
 *
 * const resize = defineJob('resize', { input: typed<{ url: string; width: number }>() })
 * ```
 */
export function typed<T>(): Schema<T, T> {
  return {
    '~standard': {
      version: 1,
      vendor: 'millrace',
      validate: (value) => (isTrusted<T>(value) ? { value } : { issues: [] }),
    },
  }
}

/**
 * Declares a type that changes when it is serialised, such as one with a `Date`. Like `typed`, it
 * validates nothing.
 *
 * The caller passes a `T`, which is stored with `JSON.stringify`. Handlers and the functions of a
 * kind receive the JSON form: a `Date` becomes a string, and a class instance becomes its own
 * fields or the result of its `toJSON`.
 *
 * @example
 * ```ts
 * import { defineJob, jsonOf } from 'millrace'
 *
 * const remind = defineJob('remind', { input: jsonOf<{ userId: string; at: Date }>() })
 * await mill.enqueue(remind, { userId: 'ada', at: new Date() })
 * worker.handle(remind, ({ at }) => console.log(new Date(at))) // `at` is a string
 * ```
 */
export function jsonOf<T>(): JsonOfSchema<T> {
  return {
    '~stringifies': true,
    '~standard': {
      version: 1,
      vendor: 'millrace',
      validate(input) {
        const value = input === undefined ? input : decodeJson(stringifyJson(input))
        return isTrusted<JsonOf<T>>(value) ? { value } : { issues: [] }
      },
    },
  }
}

/** Whether `jsonOf` created the schema, in any copy of this package. */
export function isJsonOf(schema: Schema | null | undefined): boolean {
  return schema !== null && schema !== undefined && '~stringifies' in schema
}

/** The JSON text of a value of the schema. With `jsonOf`, it only warns about a `Map` or `Set`. Throws `UnencodableError`. */
export function encodeFor(
  schema: Schema | null | undefined,
  value: unknown,
  report?: LossReport,
): string {
  if (!isJsonOf(schema)) return encodeJson(value, schema !== null && schema !== undefined, report)
  const text = stringifyJson(value)
  if (report !== undefined) reportLosses(value, report, true)
  return text
}

/** The JSON text of a value that is declared with `jsonOf`. Throws `UnencodableError`, also for a `Map`, `Set` or `ArrayBuffer`. */
export function encodeJsonOf(value: unknown, report: LossReport | undefined): string {
  const text = stringifyJson(value, refuseCollections)
  if (report !== undefined && text.includes(BYTES_START)) reportLosses(value, report, true)
  return text
}

// How `JSON.stringify` writes a `Uint8Array`.
const BYTES_START = '{"0":'

/** The JSON text of what a caller passed. Throws `InvalidInputError` with the path of the bad value. */
export function encodeOrThrow(
  target: { readonly name: string; readonly input?: Schema | null },
  value: unknown,
  report: LossReport | undefined,
): string {
  try {
    if (isJsonOf(target.input)) return encodeJsonOf(value, report)
    return target.input ? encodeJson(value, true, 'refuse') : encodeJson(value, false, report)
  } catch (cause) {
    if (!(cause instanceof UnencodableError)) throw cause
    const issue = { message: cause.reason, path: cause.segments }
    const error = new InvalidInputError(target.name, [issue], { cause })
    throw isRefusal(cause) ? asRefusal('unstorable-value', error) : error
  }
}

export function checkSchema(option: string, schema: unknown): Schema {
  if (isSchema(schema)) return schema
  throw new InvalidOptionError(
    option,
    schema,
    'it is not a Standard Schema. Pass a zod, valibot or arktype schema, or typed<T>().',
  )
}

/** Whether the value is a schema. Some libraries make them functions. */
export function isSchema(value: unknown): value is Schema {
  if ((typeof value !== 'object' && typeof value !== 'function') || value === null) return false
  const standard: unknown = '~standard' in value ? value['~standard'] : undefined
  if (typeof standard !== 'object' || standard === null) return false
  return 'validate' in standard && typeof standard.validate === 'function'
}

/**
 * Checks `value` and returns the output of the schema. Returns a promise only if the schema is
 * asynchronous, so that most calls need not wait. Throws, or rejects with, `InvalidInputError`.
 *
 * With `jsonOf` it returns the value as it is: `encodeFor` has converted it, once, and readers pass the parsed text.
 */
export function validate(schema: Schema, kind: string, value: unknown): unknown {
  if (isJsonOf(schema)) return value
  let result: ReturnType<Schema['~standard']['validate']>
  try {
    result = schema['~standard'].validate(value)
  } catch (error) {
    throw schemaFailure(kind, error)
  }
  if (!('then' in result)) return output(kind, value, result)
  return result.then(
    (settled) => output(kind, value, settled),
    (error: unknown) => {
      throw schemaFailure(kind, error)
    },
  )
}

// `typed` trusts the caller, so there is nothing to check.
function isTrusted<T>(_value: unknown): _value is T {
  return true
}

function output(kind: string, value: unknown, result: SchemaResult<unknown>): unknown {
  if (result.issues === undefined) return result.value
  const issues = result.issues.map((issue) => ({
    message: issue.message,
    // Some libraries have path objects of their own.
    path: Array.from(issue.path ?? [], (segment) =>
      typeof segment === 'object' ? segment.key : segment,
    ),
  }))
  throw new InvalidInputError(
    kind,
    issues.map((issue) => explainBigint(issue, value)),
  )
}

function explainBigint(issue: InputIssue, value: unknown): InputIssue {
  const part = issue.path.reduce<unknown>((holder, key) => Reflect.get(Object(holder), key), value)
  if (typeof part !== 'bigint') return issue
  return { ...issue, message: `${issue.message} (${bigintAdvice(part)})` }
}

function schemaFailure(kind: string, error: unknown): InvalidInputError {
  const why = error instanceof Error ? error.message : 'see the cause'
  const message = `the schema itself failed (${why}). Correct the schema`
  return new InvalidInputError(kind, [{ message, path: [] }], { cause: error })
}
