/**
 * Defines job kinds, streams and outboxes without importing from Node.js, so it also works in a
 * browser or an edge runtime.
 *
 * @packageDocumentation
 */

export { defineJob } from './jobs/define/kind.ts'
export { defineStream } from './streams/stream.ts'
export { defineOutbox } from './outbox/outbox.ts'
export { jsonOf, typed } from './core/schema.ts'
export { duration } from './core/time/duration.ts'
export { InvalidNameError, InvalidOptionError, MillraceError } from './errors.ts'

export type {
  CalledResultOf,
  InputOf,
  JobKind,
  JobOptions,
  KindTypes,
  NameOf,
  ParsedOf,
  OutputOf,
  ResultOf,
  StoredInputOf,
  StoredOutputOf,
  StoredResultOf,
  CancelledJob,
  CompletedJob,
  DeadJob,
  Ended,
  FinishedJob,
  JobFacts,
  JobRecord,
  PendingJob,
  RunningJob,
} from './jobs/define/kind.ts'
export type {
  Keep,
  KeepOptions,
  Priority,
  Retry,
  StampedOptions,
} from './jobs/define/stamped-options.ts'
export type { DeadReason, JobState } from './jobs/job.ts'
export type {
  DataOf,
  EventIn,
  StreamDefinition,
  StreamTypes,
} from './core/contracts/event-producer.ts'
export type {
  MessageIn,
  MessageOf,
  MessageTypes,
  OutboxDefinition,
} from './core/contracts/message-producer.ts'
export type { OutboxOptions } from './outbox/outbox.ts'
export type { StreamOptions } from './streams/stream.ts'
export type { Backoff, BackoffType } from './core/backoff.ts'
export type { Duration, DurationInput, Unit } from './core/time/duration.ts'
export type { TimeInput } from './core/time/instant.ts'
export type { Json, JsonSafe, MustBeJson } from './core/json.ts'
export type { RecordedCause, RecordedError } from './core/recorded-error.ts'
export type { JsonOf } from './core/json-of.ts'
export type {
  JsonOfSchema,
  Schema,
  SchemaIn,
  SchemaIssue,
  SchemaOut,
  SchemaResult,
  SchemaStored,
} from './core/schema.ts'
export type { DeclaredSignals, Signals } from './jobs/define/signals.ts'
export type { HookInput } from './jobs/define/hooks.ts'
export type { Limits, QueueLimits } from './jobs/define/limits.ts'
export type { CountedRate, Rate } from './core/contracts/rates.ts'
export type { Turns } from './jobs/define/turns.ts'
