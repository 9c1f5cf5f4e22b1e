import { expectTypeOf, test } from 'vitest'
import { crashTest } from '../../src/testing/index.ts'
import type { CrashFault, CrashTestOptions } from '../../src/testing/index.ts'

test('a scenario sees every fault, and shared options may list any', () => {
  const options: CrashTestOptions = { faults: ['crash', 'race', 'sql-error'] }
  void crashTest(
    async (_, { fault }) => expectTypeOf(fault).toEqualTypeOf<CrashFault | null>(),
    options,
  )
  expectTypeOf<'all'>().toExtend<CrashTestOptions['faults']>()
})

test('an unknown fault does not compile', () => {
  expectTypeOf<'all'>().not.toExtend<CrashFault>()
  // @ts-expect-error -- not a fault
  void crashTest(async () => {}, { faults: ['races'] })
  // @ts-expect-error -- not a list
  void crashTest(async () => {}, { faults: 'race' })
})
