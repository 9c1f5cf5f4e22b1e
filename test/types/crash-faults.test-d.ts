import { expectTypeOf, test } from 'vitest'
import { crashTest } from '../../src/testing/index.ts'
import type {
  CrashFault,
  CrashScenario,
  CrashTestOptions,
  OptInFault,
} from '../../src/testing/index.ts'

declare const options: CrashTestOptions

test('only a test that names a new fault sees it in its types', () => {
  expectTypeOf<CrashFault>().toEqualTypeOf<'crash' | 'deploy' | 'error' | 'clock'>()
  expectTypeOf<Parameters<typeof crashTest>[0]>().toEqualTypeOf<CrashScenario>()
  void crashTest(
    async (_, { fault }) => expectTypeOf(fault).toEqualTypeOf<CrashFault | null>(),
    options,
  )
  void crashTest(async (_, { fault }) => expectTypeOf(fault).toEqualTypeOf<CrashFault | null>(), {
    faults: ['crash'],
  })
  void crashTest(
    async (_, { fault }) => expectTypeOf(fault).toEqualTypeOf<CrashFault | 'race' | null>(),
    { faults: ['crash', 'race'] },
  )
})

test("'all' adds the opt-in faults, and is not part of the released types", () => {
  void crashTest(
    async (_, { fault }) => expectTypeOf(fault).toEqualTypeOf<CrashFault | OptInFault | null>(),
    { ...options, faults: 'all' },
  )
  expectTypeOf<'all'>().not.toExtend<CrashTestOptions<OptInFault>['faults']>()
  expectTypeOf<Parameters<typeof crashTest>[1]>().toExtend<CrashTestOptions | undefined>()
  // @ts-expect-error -- not a fault
  void crashTest(async () => {}, { faults: ['all'] })
  // @ts-expect-error -- not a list
  void crashTest(async () => {}, { faults: 'race' })
})

const withTimeout: typeof crashTest = (scenario, own) =>
  crashTest(scenario, { timeout: '1m', ...own })
const forward = (...args: Parameters<typeof crashTest>) => crashTest(...args)

test('wrappers compile, and an unknown fault does not', () => {
  expectTypeOf(withTimeout(async () => {}, options)).resolves.toExtend<Record<string, unknown>>()
  void forward(async () => {}, options)
  // @ts-expect-error -- not a fault
  void crashTest(async () => {}, { faults: ['races'] })
})

function withFaults<Fault extends CrashFault>(scenario: CrashScenario, faults: readonly Fault[]) {
  return crashTest(scenario, { faults })
}

function withSameSignature<Chosen extends string>(
  scenario: CrashScenario<NoInfer<Extract<Chosen, OptInFault>>>,
  own?: CrashTestOptions<NoInfer<Extract<Chosen, OptInFault>>> & { faults?: readonly Chosen[] },
) {
  return crashTest<Chosen>(scenario, own)
}

test('generic wrappers that were written for 0.6.0 compile', () => {
  expectTypeOf(withFaults(async () => {}, ['crash'])).resolves.toHaveProperty('races')
  expectTypeOf(withSameSignature<'race'>(async () => {})).resolves.toHaveProperty('races')
})

test('faults of the type any add no opt-in fault to the types', () => {
  void crashTest(async (_, { fault }) => expectTypeOf(fault).toEqualTypeOf<CrashFault | null>(), {
    faults: JSON.parse('["crash"]'),
  })
})
