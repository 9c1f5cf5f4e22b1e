import type { Attributes } from '@opentelemetry/api'

/** The version of the semantic conventions for messaging that names and attributes follow. */
export const SCHEMA_URL = 'https://opentelemetry.io/schemas/1.44.0'

/** An operation on jobs, as the conventions name it. Here the name of an operation is its type. */
export type Operation = 'send' | 'create' | 'receive' | 'process' | 'settle'

export interface Destination {
  readonly kind?: string | undefined
  readonly queue?: string | undefined
}

/** The attributes that spans and metrics share. They have low cardinality: never an id or a key. */
export function commonAttributes(operation: Operation, { kind, queue }: Destination): Attributes {
  return {
    'messaging.system': 'millrace',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation,
    ...(queue === undefined ? {} : { 'messaging.destination.name': queue }),
    ...(kind === undefined ? {} : { 'messaging.millrace.kind': kind }),
  }
}

/** The conventions put the destination after the operation. Here it is the kind, since most applications use one queue. */
export function spanName(operation: Operation, subject: string | undefined): string {
  return subject === undefined ? operation : `${operation} ${subject}`
}

/** Returns the value that all elements share, or undefined if they differ. */
export function commonValue(values: readonly string[]): string | undefined {
  const [first] = values
  return values.every((value) => value === first) ? first : undefined
}
