import { expectTypeOf, test } from 'vitest'
import { defineJob } from '../../src/index.ts'
import type {
  Duration,
  DurationInput,
  KindDeclaration,
  LimitStatus,
  Mill,
  QueueLimits,
  TimeInput,
} from '../../src/index.ts'

declare const mill: Mill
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

test('a time is no options object', async () => {
  // @ts-expect-error it belongs in `at`
  await mill.enqueue(defineJob('mail'), undefined, Temporal.Now.instant())
})

test('returned options have no Temporal values, and can be passed again', () => {
  expectTypeOf(limits.effective.rate?.per).toEqualTypeOf<Duration | undefined>()
  expectTypeOf(declaration.options.expires).toEqualTypeOf<Duration | Date | undefined>()
  expectTypeOf(limits.effective).toExtend<QueueLimits>()
})
