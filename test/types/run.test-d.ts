// oxlint-disable vitest/expect-expect -- the compiler asserts: it rejects a @ts-expect-error over a
// line that compiles
import type { PGlite } from '@electric-sql/pglite'
import type { Sql, TransactionSql } from 'postgres'
import { describe, expectTypeOf, test } from 'vitest'
import { defineHandlers, defineJob, typed } from '../../src/index.ts'
import type { CarryOf, JobKind, JobRecord, Paused, Run, Transaction } from '../../src/index.ts'

const plain = defineJob('plain')
const walk = defineJob('walk', { input: typed<{ from: number }>(), carry: { page: 0 } })
const derived = defineJob('derived', {
  input: typed<{ from: number }>(),
  carry: ({ from }): { left: number; seen: string[] } => ({ left: from, seen: [] }),
  result: typed<{ url: string }>(),
})
declare const run: Run<typeof derived>
declare const plainRun: Run<typeof plain>
declare const sql: Sql
declare const pglite: PGlite

interface EntityManager {
  query<R>(text: string, values?: unknown[]): Promise<R>
}
/** The shape of TypeORM 1.1. */
declare const typeOrm: {
  transaction<R>(work: (tx: EntityManager) => Promise<R>): Promise<R>
  transaction<R>(isolation: 'SERIALIZABLE', work: (tx: EntityManager) => Promise<R>): Promise<R>
}

describe('carry', () => {
  test('has the type of the kind’s default, or of what its function returns', () => {
    expectTypeOf<CarryOf<typeof plain>>().toEqualTypeOf<undefined>()
    expectTypeOf<CarryOf<typeof walk>>().toEqualTypeOf<{ page: number }>()
    expectTypeOf<CarryOf<typeof derived>>().toEqualTypeOf<{ left: number; seen: string[] }>()
    expectTypeOf(run.carry).toEqualTypeOf<{ left: number; seen: string[] }>()
  })

  test('can be assigned or changed in place', () => {
    run.carry = { left: 1, seen: [] }
    run.carry.left -= 1
    // @ts-expect-error a field is missing
    run.carry = { left: 1 }
    // @ts-expect-error a string is not a number
    run.carry.left = '1'
  })

  test('must survive JSON', () => {
    // @ts-expect-error a Date comes back as a string
    defineJob('k', { carry: { at: new Date(0) } })
    // @ts-expect-error the same from a function
    defineJob('k', { input: typed<string>(), carry: () => ({ at: new Date(0) }) })
  })

  test('is in records, and null while nothing is stored', () => {
    expectTypeOf<JobRecord<typeof walk>['carry']>().toEqualTypeOf<{ page: number } | null>()
  })
})

describe('handlers', () => {
  test('return the result, or what pause() returned', () => {
    defineHandlers().handle(derived, (_input, each) => each.pause({ for: '5m' }))
    defineHandlers().handle(derived, async (_input, each) =>
      each.carry.left > 0 ? each.pause({ until: new Date(0) }) : { url: '/done' },
    )
    // @ts-expect-error neither of them
    defineHandlers().handle(derived, async () => ({ uri: '/done' }))
    expectTypeOf(run.pause({ for: '1s' })).toEqualTypeOf<Paused>()
  })

  test('pause for a while or until an instant, not both', () => {
    // @ts-expect-error both
    run.pause({ for: '1s', until: new Date(0) })
    // @ts-expect-error neither
    run.pause({})
  })

  test('enqueue like a client, but do not get the outcome', () => {
    const enqueued = plainRun.enqueue(walk, { from: 1 }, { delay: '1h' })
    expectTypeOf(enqueued).toEqualTypeOf<Promise<void>>()
    void plainRun.enqueue(plain)
    // @ts-expect-error the input is missing
    void plainRun.enqueue(walk)
    // @ts-expect-error the input has another type
    void plainRun.enqueue(walk, { from: '1' }, { name: 'walk' })
  })

  test('must name their follow-ups if the kind has a carry', () => {
    void run.enqueue(plain, undefined, { name: 'plain' })
    // @ts-expect-error the name is missing
    void run.enqueue(plain)
    // @ts-expect-error the name is missing
    void run.enqueue(walk, { from: 1 }, { delay: '1h' })
    // @ts-expect-error the name is missing
    void run.enqueue(plain, undefined, { name: undefined })
  })

  test('can pass their run to a function for any kind, which enqueues', () => {
    const anyRun: Run = run
    void anyRun.enqueue(plain)
    const generic = <K extends JobKind>(each: Run<K>) =>
      each.enqueue(plain, undefined, { name: run.id })
    void generic(run)
  })
})

describe('run.transaction', () => {
  test('passes fn a transaction of Millrace, or of the given library', () => {
    void run.transaction(async (tx) => {
      expectTypeOf(tx).toExtend<Transaction>()
      const { rows } = await tx.query<{ n: number }>('select 1 as n')
      expectTypeOf(rows).toEqualTypeOf<{ n: number }[]>()
    })
    void run.transaction(sql, async (tx) => {
      expectTypeOf(tx).toEqualTypeOf<TransactionSql>()
    })
    void run.transaction(pglite, async (tx) => {
      expectTypeOf(tx.query).toBeFunction()
    })
    void run.transaction(typeOrm, async (tx) => {
      expectTypeOf(tx).toEqualTypeOf<EntityManager>()
    })
    // @ts-expect-error nothing that opens transactions
    void run.transaction({}, async () => undefined)
  })

  test('returns what fn returned', () => {
    expectTypeOf(run.transaction(async () => 1)).toEqualTypeOf<Promise<number>>()
  })
})
