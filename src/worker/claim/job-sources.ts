import { secureRandom } from '../../core/id.ts'
import type { LostClaims } from '../maintenance/lost-claims.ts'
import type { WorkerSetup } from '../options.ts'
import type { WorkerContext } from '../worker-context.ts'
import { createClaimLoop } from './claim-loop.ts'
import type { ClaimLoop, ClaimLoopOptions } from './claim-loop.ts'
import { createClaimer } from './claimer.ts'
import { createDirectStarts } from './direct-start.ts'
import type { DirectStarts } from './direct-start.ts'
import { createNextDueReader } from './next-due-reader.ts'
import type { NextDueReaderOptions } from './next-due-reader.ts'
import type { Prefetch } from './prefetch.ts'
import { probeSpaceOf } from './probes.ts'
import { createQueueFinder } from './queues/queue-finder.ts'
import { createReplicas } from './replicas.ts'
import type { Replicas } from './replicas.ts'
import { createScanPositions } from './scan-positions.ts'

/** The components that supply a worker with jobs. */
export interface JobSources {
  readonly claimLoop: ClaimLoop
  readonly directStarts: DirectStarts
  readonly replicas: Replicas
}

export interface JobSourcesOptions extends Pick<
  ClaimLoopOptions,
  'slots' | 'wakeup' | 'isBehind' | 'dispatch'
> {
  readonly worker: string
  readonly setup: WorkerSetup
  readonly context: WorkerContext
  readonly prefetch: Prefetch
  readonly lostClaims: LostClaims
  readonly onPolled: NextDueReaderOptions['onPolled']
  readonly warn: (message: string) => (error: unknown) => void
}

export function createJobSources(options: JobSourcesOptions): JobSources {
  const { worker, setup, prefetch, slots, wakeup, lostClaims, warn } = options
  const { executor, notifier, queueSettings } = options.context
  const { clock, aheadMs } = executor
  const { served, pollMs } = setup
  const space = probeSpaceOf(setup)
  const maintenanceLane = executor.lane('maintenance')
  const claimLane = executor.lane('claim')
  const lanes = { claimLane, scanLane: maintenanceLane, isListening: () => notifier.isListening }
  const positions = createScanPositions()
  const queueFinder = createQueueFinder({ clock, served, space, positions, ...lanes })
  const replicas = createReplicas({
    worker,
    clock,
    lane: maintenanceLane,
    isListening: lanes.isListening,
    random: secureRandom,
    onFailure: warn('notifications could not be divided among the workers'),
  })
  const claimLoop = createClaimLoop({
    clock,
    slots,
    wakeup,
    positions: queueFinder ?? positions,
    served,
    replicas,
    claimer: createClaimer({
      worker,
      clock,
      aheadMs,
      space,
      queueFinder,
      slots,
      positions,
      lostClaims,
      ratio: setup.ratio,
      queues: queueSettings,
      nextDueReader: createNextDueReader({
        clock,
        lane: claimLane,
        kinds: [...setup.kinds.keys()],
        isListening: lanes.isListening,
        queueSettings,
        onPolled: options.onPolled,
      }),
      ...lanes,
    }),
    onClaimed: prefetch.onClaimed,
    onDuration: prefetch.onClaimDuration,
    pollMs: () => (notifier.isListening && !lostClaims.isSearching ? pollMs : setup.fallbackPollMs),
    isBehind: options.isBehind,
    dispatch: options.dispatch,
    onFailure: warn('jobs could not be claimed'),
  })
  const directStarts = createDirectStarts({
    worker,
    served,
    handles: (kind) => setup.kinds.has(kind),
    isPaused: queueSettings.isPaused,
    isBehind: options.isBehind,
    slots,
    wakeup,
    lostClaims,
    dispatch(rows) {
      prefetch.onClaimed(rows)
      options.dispatch(rows)
    },
    onDeclined: (queue) => queueFinder?.markQueueDue(queue, clock.now()),
  })
  return { claimLoop, directStarts, replicas }
}
