import { expectTypeOf, test } from 'vitest'
import type {
  Duration,
  DurationInput,
  EnqueueOptions,
  KindDeclaration,
  LimitStatus,
  QueueLimits,
  TimeInput,
} from '../../src/index.ts'

declare const limits: LimitStatus
declare const declaration: KindDeclaration

test('options take instants and durations, but no plain types', () => {
  expectTypeOf<Date | Temporal.Instant | Temporal.ZonedDateTime>().toExtend<TimeInput>()
  expectTypeOf<Temporal.Duration>().toExtend<DurationInput>()
  expectTypeOf<Temporal.PlainDate>().not.toExtend<TimeInput | DurationInput>()
  expectTypeOf<Temporal.PlainDateTime>().not.toExtend<TimeInput | DurationInput>()
  expectTypeOf<Temporal.Duration>().not.toExtend<TimeInput | Duration>()
  expectTypeOf<Temporal.Instant>().not.toExtend<DurationInput>()
})

test('a time is no options object', () => {
  expectTypeOf<Temporal.Instant>().not.toExtend<EnqueueOptions>()
})

test('returned options have no Temporal values, and can be passed again', () => {
  expectTypeOf(limits.effective.rate?.per).toEqualTypeOf<Duration | undefined>()
  expectTypeOf(declaration.options.expires).toEqualTypeOf<Duration | Date | undefined>()
  expectTypeOf(limits.effective).toExtend<QueueLimits>()
})
