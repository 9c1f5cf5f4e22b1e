import type { DocumentResponse, JobErrorResponse } from '../api-types/jobs.ts'
import type { Redacted } from '../api-types/values.ts'

/**
 * What a route may return. It rejects each record of the library, because those have `Date`s, and a user's value that was
 * taken out of one, by the name of its field.
 */
export type NoStoredValues<T> = unknown extends T
  ? T
  : T extends Date
    ? Refused<'convert this record to a response type'>
    : T extends string | number | boolean | null | undefined
      ? T
      : { readonly [Name in keyof T]: Name extends ValueField ? Value<T[Name]> : Field<T, Name> }

/** A cached response may say when it was read. */
export type NoStoredData<T> = { readonly at?: Date } & NoStoredValues<Omit<T, 'at'>>

type ValueField =
  | 'input'
  | 'result'
  | 'carry'
  | 'attachment'
  | 'data'
  | 'note'
  | 'stack'
  | 'preview'
  | 'dedupKey'
  | 'key'
  | 'group'

type Value<T> = T extends Redacted | DocumentResponse | null | undefined
  ? T
  : Refused<'pass this value through context.redaction'>

/** The `group` of an error names a group of failures, and not that of a job. */
type Field<T, Name extends keyof T> = T[Name] extends JobErrorResponse
  ? T[Name]
  : NoStoredValues<T[Name]>

interface Refused<Fix extends string> {
  readonly fix: Fix
}
