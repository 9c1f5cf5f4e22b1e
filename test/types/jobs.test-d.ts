import { expectTypeOf, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type {
  Changed,
  ChangedStep,
  FinishedJob,
  InputOf,
  InputPattern,
  JobFilter,
  JobKind,
  JobRecord,
  JobSummary,
  Mill,
} from '../../src/index.ts'

declare const mill: Mill

const add = defineJob('add', { input: typed<readonly number[]>(), result: typed<number>() })

test('a wait with a kind has the type of its result, without one it is unknown', async () => {
  const job = await mill.jobs.wait(add, 'id', { timeout: '30s' })
  if (job.state === 'completed') expectTypeOf(job.result).toEqualTypeOf<number>()
  expectTypeOf(await mill.jobs.wait('id')).toEqualTypeOf<FinishedJob>()
  // @ts-expect-error pending is not a final state
  if (job.state === 'pending') throw new Error('never')
  // @ts-expect-error the kind alone says nothing of which job
  await mill.jobs.wait(add)
})

test('changes take one id, several, or a filter', () => {
  expectTypeOf(mill.jobs.cancel('id')).resolves.toEqualTypeOf<ChangedStep>()
  expectTypeOf(mill.jobs.retry(['a', 'b'], { by: 'ada' })).resolves.toExtend<ChangedStep>()
  expectTypeOf(
    mill.jobs.reschedule({ kind: add, state: 'pending' }, { delay: '5m', priority: 'high' }),
  ).resolves.toEqualTypeOf<ChangedStep>()
  // @ts-expect-error there is no such state
  void mill.jobs.cancel({ state: 'failed' })
  // @ts-expect-error nor such an option
  void mill.jobs.cancel('id', { reason: 'x' })
  // @ts-expect-error a priority is a name or one digit
  void mill.jobs.reschedule('id', { priority: 10 })
})

test('a cleanup needs a limit, and takes the three final states', () => {
  expectTypeOf(
    mill.jobs.cleanup({ finishedBefore: '30d', kind: add, state: 'dead' }, { dryRun: true }),
  ).resolves.toEqualTypeOf<Changed>()
  // @ts-expect-error without a bound everything would go
  void mill.jobs.cleanup({ state: 'dead' })
  // @ts-expect-error a running job is not finished
  void mill.jobs.cleanup({ finishedBefore: '30d', state: 'running' })
})

test('the type of a list without bodies has no inputs', async () => {
  const { items } = await mill.jobs.list({ kind: add, state: 'dead' }, { bodies: false }).page()
  for (const job of items) {
    expectTypeOf(job).toEqualTypeOf<JobSummary<typeof add>>()
    // @ts-expect-error it was left out
    void job.input
    if (job.state === 'dead') expectTypeOf(job.error?.message).toEqualTypeOf<string | undefined>()
    // @ts-expect-error as was the stack
    if (job.state === 'dead') void job.error?.stack
    // @ts-expect-error and the result
    if (job.state === 'completed') void job.result
  }
  const whole = await mill.jobs.list({ kind: add }, { within: '1s', limit: 10 }).page()
  expectTypeOf(whole.items).toEqualTypeOf<readonly JobRecord<typeof add>[]>()
})

test('a filter without a kind can be combined with any kind', () => {
  const filter: JobFilter = { state: 'dead' }
  function listOf<K extends JobKind>(kind: K): AsyncIterable<JobRecord<K>> {
    const combined: JobFilter<K> = { ...filter, kind }
    void mill.jobs.cancel(combined)
    void mill.jobs.count({ ...filter, kind })
    void mill.jobs.list({ ...filter, kind }, { bodies: false })
    return mill.jobs.list({ ...filter, kind })
  }
  expectTypeOf(listOf(add)).toEqualTypeOf<AsyncIterable<JobRecord<typeof add>>>()
  void mill.jobs.list({ ...filter, kind: add })
  void mill.jobs.list({ ...filter, kind: defineJob('without-input') })
})

function find<K extends JobKind>(kind: K, input: NonNullable<InputPattern<InputOf<K>>>) {
  return mill.jobs.list({ kind, input })
}

test('the input of a filter with a kind is checked', () => {
  expectTypeOf(find(add, [1])).toExtend<AsyncIterable<JobRecord<typeof add>>>()
  // @ts-expect-error the input has numbers
  void mill.jobs.list({ kind: add, input: ['one'] })
})
