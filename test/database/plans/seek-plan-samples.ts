import { createScanPositions } from '../../../src/worker/claim/plan/scan-positions.ts'
import { kindSetsOf, planClaim } from '../../../src/worker/claim/plan/probes.ts'
import {
  newestQueues,
  nextDueByQueue,
  seekQueues,
  sweepQueues,
} from '../../../src/worker/claim/discovery/peek-statements.ts'
import { SEEDED_AT } from '../../support/seed.ts'
import { hot } from './plan-sample.ts'
import type { PlanSample } from './plan-sample.ts'
import { probeParams } from '../../../src/worker/claim/send/due-rows.ts'

const now = SEEDED_AT
const kindSets = kindSetsOf([{ name: 'greet', concurrency: null }])
const { rows } = planClaim(
  { queues: ['default'], kindSets, queueCaps: new Map() },
  {
    slots: { freeOfKind: () => 9, freeOfQueue: () => 9 },
    positions: createScanPositions(),
    limit: 1,
  },
)
const seek = {
  starts: JSON.stringify([{ beginning: '', queue: '', level: -1 }]),
  kind_sets: JSON.stringify([{ kind_set: 0, kinds: ['greet'] }]),
  until: now,
  most: 1_000,
  now,
}

export const SEEK_SAMPLES: readonly PlanSample[] = [
  hot(nextDueByQueue, { ...probeParams(rows), now }, ['ready_claim']),
  hot(newestQueues, { after: '0', before: '8', kinds: '{greet}', most: 5_000, now }, [
    'ready_pkey',
  ]),
  hot(seekQueues, seek, ['ready_claim']),
  hot(sweepQueues, seek, ['ready_claim']),
]
