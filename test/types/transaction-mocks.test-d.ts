import type { PoolClient } from 'pg'
import { expectTypeOf, test, vi } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { Changed, Mill, Producer, Run, Transaction } from '../../src/index.ts'

type Released =
  | 'enqueue'
  | 'enqueueMany'
  | 'publish'
  | 'publishMany'
  | 'saveOffset'
  | 'send'
  | 'signal'
  | 'notify'

declare const mill: Mill
declare const run: Run
declare const client: PoolClient
declare const producer: Pick<Producer, Released>
declare const transaction: Pick<Transaction, Released | 'query'>
const digest = defineJob('digest', { input: typed<number>() })

test('a mock with the methods of 0.4.0 can be returned from mill.in', () => {
  expectTypeOf(producer).toExtend<Producer>()
  expectTypeOf(producer).toExtend<ReturnType<Mill['in']>>()
  expectTypeOf({ ...mill, in: () => producer }).toExtend<Mill>()
  vi.spyOn(mill, 'in').mockReturnValue(producer)
  vi.spyOn(mill, 'in').mockImplementation(() => mill)
})

test('such a mock can be passed to the callback of a transaction', () => {
  type Callback = (tx: Transaction) => unknown
  expectTypeOf(transaction).toExtend<Transaction>()
  expectTypeOf<(first: unknown, second?: Callback) => Promise<never>>().toExtend<
    Run['transaction']
  >()
  vi.spyOn(mill, 'consume').mockImplementation((_stream, _options, fn) => fn([], transaction))
  void run.transaction(async (tx: Transaction) => tx.query('select'))
})

test('real transactions cancel and schedule, with checked arguments', () => {
  expectTypeOf(mill.in(client).jobs.cancel('id')).resolves.toEqualTypeOf<Changed>()
  void mill.in<PoolClient>(client).schedules.remove('a')
  void run.transaction<boolean>((tx) => tx.schedules.remove('a'))
  void run.transaction('step', async (tx) => {
    await tx.schedule('a', { every: '1d', kind: digest, input: 7 })
    // @ts-expect-error -- the input is a number
    await tx.schedule('a', { every: '1d', kind: digest, input: '7' })
    // @ts-expect-error -- the key is missing
    await tx.jobs.cancel({ kind: digest })
  })
  // @ts-expect-error -- an annotation cannot add members
  void run.transaction(async (tx: Transaction & { other: 1 }) => tx.other)
})

test('a wrapper of consume need not know the third argument of its function', () => {
  expectTypeOf((...args: Parameters<Mill['consume']>) => mill.consume(...args)).toExtend<
    Mill['consume']
  >()
})
