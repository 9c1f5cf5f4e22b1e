import { expect, test } from 'vitest'
import type { Query } from '../../../src/database/database.ts'
import { createNamespace } from '../../../src/database/namespace.ts'
import { bind } from '../../../src/database/statement.ts'
import {
  claimHandles,
  claimJobs,
  claimJobsWithinCaps,
} from '../../../src/worker/claim/send/claim-statements.ts'
import { countRows, setup } from '../../support/mill.ts'
import type { Setup } from '../../support/mill.ts'
import { nodesOf, planOf } from '../../support/plan.ts'
import type { PlanMode } from '../../support/plan.ts'
import { probeParams } from '../../../src/worker/claim/send/due-rows.ts'
import { seed, SEEDED_AT } from '../../support/seed.ts'

// A selection with a limit on the inner side of a nested loop runs once for each outer row, and
// locks other rows each time. With these settings off, the planner has hardly any other plan.
const OTHER_PLAN_TYPES = [
  'enable_hashjoin',
  'enable_mergejoin',
  'enable_material',
  'enable_memoize',
  'enable_hashagg',
  'enable_sort',
  'enable_tidscan',
]
const MODES: readonly PlanMode[] = ['force_custom_plan', 'force_generic_plan']
const LIMIT = 5

const probes = probeParams(
  Array.from({ length: 10 }, (_, level) => ({
    turn: 0,
    queue: 'default',
    level,
    kindSet: 0,
    kinds: ['greet'],
    mark_due: '-infinity',
    mark_id: '',
    most: LIMIT,
    kindSetMax: LIMIT,
    queue_most: LIMIT,
  })),
)
const defaults = {
  usual_kind: 'greet',
  usual_queue: 'default',
  usual_priority: 5,
  usual_lease_ms: 60_000,
  usual_options: null,
}
const params = {
  ...probes,
  most: LIMIT,
  worker: 'worker 1',
  now: SEEDED_AT,
  claim: 1,
  idle: 0,
  due_before: SEEDED_AT,
  ...defaults,
}

function claims({ schema }: Setup): readonly Query[] {
  const namespace = createNamespace(schema)
  return [
    bind(claimJobs, params, namespace),
    bind(claimJobsWithinCaps, params, namespace),
    bind(claimHandles, { ...params, lease_ms: null }, namespace),
  ]
}

test.each(MODES)(
  'a claim never takes more jobs than its limit, though statistics favour nested loops (%s)',
  async (mode) => {
    await using t = await setup()
    // The statistics say that the tables are empty, so nested loops seem to cost nothing.
    await t.sql.query('analyze jobs, ready, leases, carries')
    await seed(t.sql, { ready: 2_000, leases: 0, finished: 0 })
    for (const setting of OTHER_PLAN_TYPES) await t.sql.query(`set ${setting} = off`)

    let taken = 0
    for (const claim of [...claims(t), ...claims(t)]) {
      const types = [...nodesOf(await planOf(t.sql, mode, claim))].map((node) => node['Node Type'])
      expect(types).toContain('Nested Loop')
      await t.sql.query(`set plan_cache_mode = ${mode}`)
      await t.sql.query({ ...claim, values: [...claim.values] })
      taken += LIMIT
      expect(await countRows(t.sql, t.schema)).toMatchObject({
        ready: 2_000 - taken,
        leases: taken,
      })
    }
  },
  60_000,
)
