import { expect, expectTypeOf, test } from 'vitest'
import type { LANES, LaneTraits, Purpose } from '../../../src/database/connections/lane-traits.ts'
import { executorOn } from '../../support/executor.ts'
import { manualSetup } from '../../support/mill.ts'

// `isolatedDeclarations` does not allow `satisfies` on the table.
type UsedTrait = { [P in Purpose]: keyof (typeof LANES)[P] }[Purpose]
expectTypeOf<UsedTrait>().toEqualTypeOf<keyof LaneTraits>()

const readSettings = {
  name: 'read_settings',
  text: `select current_setting('application_name') as name, current_setting('lock_timeout') as timeout`,
  parameters: [],
}

test.each([
  ['enqueue keys', 0, 'millrace enqueue keys', '100ms'],
  ['enqueue keyed', 0, 'millrace enqueue keyed', '1s'],
  ['enqueue keyed', 1, 'millrace enqueue keyed 2', '1s'],
  ['enqueue many', 3, 'millrace enqueue many 4', '0'],
] as const)(
  'the lane %j with index %i connects as %j, with lock_timeout %s',
  async (purpose, index, name, timeout) => {
    await using t = await manualSetup()
    await using executor = await executorOn(t, t.clock)
    expect(await executor.lane(purpose, index).run(readSettings, {})).toEqual([{ name, timeout }])
  },
)
