// oxlint-disable vitest/expect-expect -- the compiler asserts: it rejects a @ts-expect-error over a
// line that compiles
import { describe, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { typed } from '../../src/core/schema.ts'
import { defineJob } from '../../src/jobs/define/kind.ts'
import type { Dedup } from '../../src/jobs/define/dedup-options.ts'
import type { MergeExisting } from '../../src/jobs/define/merge-rule.ts'
import type { Mill } from '../../src/mill.ts'

const input = typed<{ user: string; n: number }>()
const key = ({ user }: { user: string }): string => user
declare const mill: Mill

describe('dedup', () => {
  test('takes a key, or a key with one way to deduplicate', () => {
    defineJob('a', { input, dedup: 'k' })
    defineJob('a', { input, dedup: ({ user }) => user })
    defineJob('a', { input, dedup: ({ n }) => (n > 1 ? String(n) : undefined) })
    defineJob('a', { input, dedup: { key } })
    defineJob('a', { input, dedup: { key, scope: 'pending' } })
    defineJob('a', { input, dedup: { key, scope: 'live' } })
    defineJob('a', { input, dedup: { key, scope: 'live', rerun: true } })
    defineJob('a', { input, dedup: { key, throttle: '5s' } })
    defineJob('a', { input, dedup: { key, debounce: '5s', atMost: 60_000 } })
    defineJob('a', { input, dedup: { key, debounce: '5s', scope: 'pending' } })
    defineJob('a', { input, dedup: { key, debounce: '5s', scope: 'live', rerun: true } })
  })

  test('rejects two ways at once, and options of another one', () => {
    // @ts-expect-error no key
    defineJob('a', { input, dedup: { scope: 'live' } })
    // @ts-expect-error throttle and debounce
    defineJob('a', { input, dedup: { key, throttle: '5s', debounce: '5s' } })
    // @ts-expect-error a debounce drops no input
    defineJob('a', { input, dedup: { key, debounce: '5s', scope: 'live' } })
    // @ts-expect-error a debounce drops no input
    defineJob('a', { input, dedup: { key, debounce: '5s', scope: 'record' } })
    // @ts-expect-error a scope and a throttle
    defineJob('a', { input, dedup: { key, scope: 'live', throttle: '5s' } })
    // @ts-expect-error rerun belongs to live
    defineJob('a', { input, dedup: { key, scope: 'pending', rerun: true } })
    // @ts-expect-error atMost belongs to debounce
    defineJob('a', { input, dedup: { key, throttle: '5s', atMost: '1m' } })
    // @ts-expect-error no such scope
    defineJob('a', { input, dedup: { key, scope: 'running' } })
    // @ts-expect-error no duration
    defineJob('a', { input, dedup: { key, throttle: '5 seconds' } })
    // @ts-expect-error keys are strings
    defineJob('a', { input, dedup: ({ n }: { n: number }) => n })
    // @ts-expect-error key functions are synchronous
    defineJob('a', { input, dedup: ({ user }: { user: string }) => Promise.resolve(user) })
    // @ts-expect-error no such field of the input
    defineJob('a', { input, dedup: ({ users }) => users })
  })

  test('computes the key from the parsed input', () => {
    const parsed = z.object({ n: z.string().transform(Number) })
    defineJob('a', { input: parsed, dedup: ({ n }) => n.toFixed(0) })
    expectTypeOf<Dedup<{ n: number }>>().not.toBeAny()
  })

  test('is a key in a call, or a key with a scope and a due time', () => {
    const kind = defineJob('a', { input })
    void mill.enqueue(kind, { user: 'a', n: 1 }, { dedup: 'k' })
    const item = { user: 'a', n: 1 }
    void mill.enqueue(kind, item, { dedup: { key: 'k' } })
    void mill.enqueue(kind, item, { dedup: { key: 'k', scope: 'live', due: 'new' } })
    void mill.enqueue(kind, item, { dedup: { scope: 'record' } })
    void mill.enqueueMany(kind, [item], ({ user }) => ({ dedup: { key: user, due: 'earlier' } }))
    void mill.schedule('s', { kind, input: item, every: '1h', dedup: { key: 'k', scope: 'live' } })
    // @ts-expect-error a record is never moved
    void mill.enqueue(kind, item, { dedup: { key: 'k', scope: 'record', due: 'new' } })
    // @ts-expect-error only a kind has a window
    void mill.enqueue(kind, item, { dedup: { key: 'k', throttle: '1h' } })
    // @ts-expect-error the key of a call is a string
    void mill.enqueue(kind, item, { dedup: { key } })
  })

  test('takes due only where a call moves the waiting job', () => {
    defineJob('a', { input, dedup: { key, due: 'new' } })
    defineJob('a', { input, dedup: { key, scope: 'live', rerun: true, due: 'new' } })
    // @ts-expect-error a debounce sets the time
    defineJob('a', { input, dedup: { key, debounce: '1s', due: 'new' } })
    // @ts-expect-error no such value
    defineJob('a', { input, dedup: { key, due: 'later' } })
  })
})

describe('merge', () => {
  test('takes a strategy name, or a function of both jobs', () => {
    defineJob('a', { input, dedup: key, merge: 'keep' })
    defineJob('a', { input, dedup: key, merge: 'replace' })
    defineJob('a', { input, dedup: key, merge: 'independent' })
    defineJob('a', { input, dedup: key, merge: () => 'keep' })
    // @ts-expect-error no such value
    defineJob('a', { input, dedup: key, merge: 'override' })
    // @ts-expect-error no such value
    defineJob('a', { input, dedup: key, merge: () => 'override' })
  })

  test('returns the input if there is no carry', () => {
    defineJob('a', {
      input,
      merge: (existing, incoming) => {
        expectTypeOf(existing).toEqualTypeOf<
          MergeExisting<{ user: string; n: number }, undefined>
        >()
        return { input: { ...incoming.input, n: existing.input.n + incoming.input.n } }
      },
    })
    // @ts-expect-error the whole input
    defineJob('a', { input, merge: () => ({ input: { n: 1 } }) })
    // @ts-expect-error the input is a field
    defineJob('a', { input, merge: (_existing, incoming) => incoming.input })
  })

  test('returns both if there is a carry', () => {
    const carry = { page: 0 }
    defineJob('a', {
      input,
      carry,
      merge: (existing, incoming) => ({
        input: incoming.input,
        carry: { page: existing.carry.page + incoming.carry.page },
      }),
    })
    // @ts-expect-error the carry too
    defineJob('a', { input, carry, merge: (_existing, { input: next }) => ({ input: next }) })
    // @ts-expect-error the carry as it is declared
    defineJob('a', { input, carry, merge: (_e, i) => ({ input: i.input, carry: { page: 'one' } }) })
  })

  test('is not asynchronous', () => {
    // @ts-expect-error a promise
    defineJob('a', { input, merge: () => Promise.resolve('keep' as const) })
    // @ts-expect-error a promise
    defineJob('a', { input, merge: async (_existing, incoming) => ({ input: incoming.input }) })
  })

  test('gets inputs as they are stored, not as the schema parses them', () => {
    defineJob('a', {
      input: z.object({ n: z.string().transform(Number) }),
      merge: (existing, incoming) => {
        expectTypeOf(existing.input.n).toEqualTypeOf<string>()
        return { input: { n: existing.input.n + incoming.input.n } }
      },
    })
  })
})
