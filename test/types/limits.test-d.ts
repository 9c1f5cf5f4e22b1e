// oxlint-disable vitest/expect-expect -- the compiler asserts: it rejects a @ts-expect-error over a
// line that compiles
import { describe, expectTypeOf, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import type { JobRecord, Mill, Run } from '../../src/index.ts'

const index = defineJob('index', { input: typed<{ id: number }>() })
const size = defineJob('size', { input: typed<string>(), result: typed<number>() })
const options = { size: 10 }
declare const mill: Mill
declare const job: JobRecord

describe('handleMany', () => {
  test('each job has the input and the run of its kind', () => {
    defineHandlers().handleMany(
      index,
      (jobs, batch) => {
        expectTypeOf(jobs).items.toHaveProperty('input').toEqualTypeOf<{ id: number }>()
        expectTypeOf(jobs).items.toHaveProperty('run').toEqualTypeOf<Run<typeof index>>()
        expectTypeOf(batch.group).toEqualTypeOf<string | undefined>()
      },
      options,
    )
  })

  test('a kind without a result returns nothing, or outcomes', () => {
    const handlers = defineHandlers()
    handlers.handleMany(index, async () => undefined, options)
    handlers.handleMany(index, async () => [undefined, new Error('bad')], options)
    handlers.handleMany(index, (jobs) => jobs.map(async () => {}), options)
    handlers.handleMany(index, (jobs) => Promise.all(jobs.map(async () => {})), options)
    handlers.handleMany(index, (jobs) => Promise.allSettled(jobs.map(async () => {})), options)
    handlers.handleMany(index, (jobs) => jobs.map(({ run }) => run.pause({ for: 1 })), options)
  })

  test('a kind with a result returns one for each job', () => {
    const handlers = defineHandlers()
    handlers.handleMany(size, (jobs) => jobs.map(({ input }) => input.length), options)
    handlers.handleMany(size, async () => [1, new Error('bad'), Promise.resolve(2)], options)
    handlers.handleMany(size, () => Promise.allSettled([Promise.resolve(1)]), options)
    // @ts-expect-error the results are missing
    handlers.handleMany(size, async () => undefined, options)
    // @ts-expect-error one result is not a list
    handlers.handleMany(size, async () => 1, options)
    // @ts-expect-error a result has the wrong type
    handlers.handleMany(size, async () => ['1'], options)
  })

  test('a kind has either handle or handleMany', () => {
    const single = defineHandlers().handle(index, () => undefined)
    // @ts-expect-error it has a handler
    single.handleMany(index, () => undefined, options)
    const batched = mill.worker().handleMany(index, () => undefined, options)
    // @ts-expect-error it has a handler
    batched.handle(index, () => undefined)
  })

  test('size is required', () => {
    // @ts-expect-error there are no options
    defineHandlers().handleMany(index, () => undefined)
    // @ts-expect-error size is missing
    defineHandlers().handleMany(index, () => undefined, { within: '1s' })
  })
})

describe('groups and limits', () => {
  test('group and cost are values, or functions of the input', () => {
    const input = typed<{ tenant: string; tokens: number }>()
    defineJob('a', { input, group: ({ tenant }) => tenant, cost: ({ tokens }) => tokens })
    // @ts-expect-error a group is a string
    defineJob('a', { input, group: ({ tokens }) => tokens })
    // @ts-expect-error the function cannot be async
    defineJob('a', { input, group: async ({ tenant }) => tenant })
    // @ts-expect-error they are not defaults of a queue
    void mill.queues.set('sync', { group: 'acme' })
    expectTypeOf(job.group).toEqualTypeOf<string | undefined>()
  })

  test('perGroup is for a queue, not for one group', () => {
    void mill.queues.limit('sync', { rate: null, perGroup: { concurrency: 1 } }, { by: 'ada' })
    void mill.queues.limit('sync', { concurrency: 1 }, { group: 'acme' })
    // @ts-expect-error perGroup together with a group
    void mill.queues.limit('sync', { perGroup: { concurrency: 1 } }, { group: 'acme' })
  })
})
