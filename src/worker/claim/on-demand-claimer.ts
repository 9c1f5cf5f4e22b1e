import type { Executor } from '../../database/connections/executor.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import { createCaps } from './capacity/caps.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import { createClaimer } from './claimer.ts'
import type { ClaimerOptions } from './claimer.ts'
import { kindSetsOf } from './plan/probes.ts'
import type { ProbeSpace } from './plan/probes.ts'
import { createScanPositions } from './plan/scan-positions.ts'

/**
 * A claimer for callers without a claim loop and without notifications: `mill.claim` and `drain`. Each call looks at the
 * tables anew, and only the turns of queues and groups carry over. Priorities are strict.
 */
export interface OnDemandClaimer {
  /** One call at a time. */
  claim(limit: number): Promise<readonly ClaimedRow[]>
  /** A queue has groups. */
  startSearching(): void
}

type SharedOption = 'worker' | 'lostClaims' | 'admit' | 'space' | 'served' | 'limits' | 'sender'

export interface OnDemandOptions extends Pick<ClaimerOptions, SharedOption> {
  readonly executor: Executor
  readonly queueSettings: ClaimerOptions['queues']
}

// After a slower search, the next calls first use what it has found.
const FAST_SEARCH_MS = 50

export function spaceOf(queues: ProbeSpace['queues'], kinds: Iterable<JobKind>): ProbeSpace {
  return {
    queues,
    queueCaps: new Map(),
    kindSets: kindSetsOf([...kinds].map(({ name }) => ({ name, concurrency: null }))),
  }
}

export function createOnDemandClaimer(options: OnDemandOptions): OnDemandClaimer {
  const { executor, limits } = options
  const { clock, aheadMs } = executor
  const positions = createScanPositions()
  let wanted = 0
  let searchMs = 0
  const free = (): number => wanted
  const claimer = createClaimer({
    ...options,
    clock,
    aheadMs,
    positions,
    events: executor.events,
    slots: {
      caps: createCaps({ kinds: new Map(), queueCaps: new Map() }),
      free,
      freeOfKind: free,
      freeOfQueue: free,
      immediate: free,
      get idle() {
        return wanted
      },
      noteClaim: () => undefined,
    },
    ratio: null,
    queues: options.queueSettings,
    // Otherwise it would poll.
    isListening: () => true,
    claimLane: executor.lane('claim'),
    scanLane: executor.lane('maintenance'),
  })

  async function search(): Promise<void> {
    const startedAt = clock.elapsed()
    await claimer.rescan()
    searchMs = clock.elapsed() - startedAt
  }

  async function fill(jobs: ClaimedRow[]): Promise<void> {
    let hasMore = true
    while (hasMore && wanted > 0) {
      const claim = await claimer.claim()
      jobs.push(...claim.jobs)
      wanted -= claim.jobs.length
      hasMore = claim.hasMore
    }
  }

  return {
    async claim(limit) {
      const jobs: ClaimedRow[] = []
      wanted = limit
      positions.forget()
      limits?.waits.clear()
      try {
        await claimer.catchUp()
        const searchesFirst =
          claimer.isSearching && (searchMs < FAST_SEARCH_MS || claimer.untilRescan() === 0)
        if (searchesFirst) await search()
        await fill(jobs)
        if (wanted > 0 && claimer.isSearching && !searchesFirst) {
          await search()
          await fill(jobs)
        }
      } catch (error) {
        // The caller has to settle the jobs that it holds. The next call meets the error again.
        if (jobs.length === 0) throw error
      }
      return jobs
    },
    startSearching: claimer.startSearching,
  }
}
