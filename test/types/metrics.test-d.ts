import { expectTypeOf, test } from 'vitest'
import type { Fleet, Mill } from '../../src/index.ts'
import { metrics, type Metrics } from '../../src/metrics/index.ts'

declare const source: Mill | Fleet

test('metrics takes a fleet, and its parameter keeps the released type', () => {
  expectTypeOf(metrics(source)).toEqualTypeOf<Metrics>()
  expectTypeOf<Parameters<typeof metrics>>().toEqualTypeOf<[mill: Mill]>()
})
