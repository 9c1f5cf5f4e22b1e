import type { PoolClient } from 'pg'
import { expectTypeOf, test } from 'vitest'
import { defineJob, typed } from '../../src/index.ts'
import type { Changed, Mill, Run, Transaction } from '../../src/index.ts'

declare const mill: Mill
declare const run: Run
declare const client: PoolClient
const digest = defineJob('digest', { input: typed<number>() })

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
