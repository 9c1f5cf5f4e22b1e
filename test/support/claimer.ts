import type { Executor } from '../../src/database/connections/executor.ts'
import { createClaimer } from '../../src/worker/claim/claimer.ts'
import type { Claimer } from '../../src/worker/claim/claimer-types.ts'
import type { ClaimerOptions } from '../../src/worker/claim/claimer.ts'
import { createScanPositions } from '../../src/worker/claim/plan/scan-positions.ts'
import { kindSetsOf } from '../../src/worker/claim/plan/probes.ts'
import { createSlots } from '../../src/worker/claim/capacity/slots.ts'
import { createLostClaims } from '../../src/worker/claim/send/lost-claims.ts'

/** The claimer of a polling worker `ada` with five slots, without the worker, for jobs of one kind. */
export function claimerOn(
  executor: Executor,
  kind: string,
  options: Partial<ClaimerOptions> = {},
): Claimer {
  const { clock } = executor
  const lookLane = executor.lane('maintenance')
  return createClaimer({
    admit: () => Promise.resolve(),
    worker: 'ada',
    clock,
    aheadMs: () => 0,
    space: {
      queues: ['default'],
      kindSets: kindSetsOf([{ name: kind, concurrency: null }]),
      queueCaps: new Map(),
    },
    slots: createSlots({ concurrency: 5, kinds: new Map(), queueCaps: new Map() }),
    positions: createScanPositions(),
    lostClaims: createLostClaims({
      worker: 'ada',
      clock,
      lane: lookLane,
      searchTimeoutMs: 60_000,
      hintUntil: () => '-infinity',
    }),
    ratio: null,
    queues: { isPaused: () => false, ready: () => Promise.resolve() },
    isListening: () => false,
    claimLane: executor.lane('claim'),
    scanLane: lookLane,
    ...options,
  })
}
