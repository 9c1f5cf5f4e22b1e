import { storedFields } from '../../../core/job-options.ts'
import { MAX_COUNT } from '../../../core/limit-bounds.ts'
import { append } from '../../../core/maps.ts'
import type { StoredQueue } from '../../../core/stored-queue.ts'
import type { Turns } from '../../../jobs/define/turns.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import { PRIORITIES } from '../plan/probes.ts'
import { ALL_PRIORITIES, createLedger } from './ledger.ts'
import type { Ledger } from './ledger.ts'
import { createTier } from './tier.ts'
import type { ClaimSize, GroupFilter } from './tier.ts'

/**
 * The order of the groups in a queue with `limits.turns`. With `priorityFirst` each priority is a tier, and a claim
 * takes from one tier. Otherwise all groups are in the same one.
 */
export interface GroupOrder {
  /** The probes in which the group may have due jobs, numbered as in `DueQueues`. */
  set(name: StoredQueue, probes: readonly number[]): void
  /** A group that a claim could probe. */
  first(filter: GroupFilter): StoredQueue | undefined
  nextTurn(request: TurnRequest, filter: GroupFilter): GroupTurn | undefined
}

export interface TurnRequest extends ClaimSize {
  /** As in `ClaimerOptions`. */
  readonly ratio: number | null
}

/** What one claim may take. */
export interface GroupTurn {
  /** Null: any. */
  readonly priority: number | null
  readonly limit: number
  /** How many jobs each group may return, in the order of their turns. */
  readonly shares: ReadonlyMap<StoredQueue, number>
  /** The debts of its tier, if turns are by cost. */
  readonly costLedger: Ledger | undefined
  /** To be called after the groups were updated with the result of the claim. */
  record(jobs: readonly ChargedJob[]): void
}

type ChargedJob = Pick<ClaimedRow, 'queue' | 'options'>

interface GroupOrderOptions {
  readonly kindSetCount: number
  readonly ledgers: Map<number, Ledger>
  readonly isWaiting: (name: StoredQueue) => boolean
}

export function createGroupOrder(turns: Turns, options: GroupOrderOptions): GroupOrder {
  const { kindSetCount, ledgers, isWaiting } = options
  const isByCost = turns.by === 'cost'
  const tiers = (turns.priorityFirst === true ? PRIORITIES : [null]).map((priority) => {
    const ledger = ledgers.get(priority ?? ALL_PRIORITIES) ?? createLedger()
    ledgers.set(priority ?? ALL_PRIORITIES, ledger)
    // `lead` counts its starts while lower priorities waited. For each `ratio - 1` of them, it owes those one start.
    return { priority, ledger, groups: createTier({ ledger, isByCost, isWaiting }), lead: 0 }
  })

  function nextTurn(request: TurnRequest, filter: GroupFilter): GroupTurn | undefined {
    const { ratio, isForBatches } = request
    const open = tiers.filter(({ groups }) => groups.first(filter) !== undefined)
    const owedBy = ({ lead }: { lead: number }): number =>
      ratio === null ? 0 : Math.floor(lead / (ratio - 1))
    const tier = open.find((each) => owedBy(each) < 1) ?? open.at(-1)
    if (tier === undefined) return undefined
    const passed = open.slice(0, open.indexOf(tier))
    const limit = Math.min(request.limit, ...(isForBatches ? [] : passed.map(owedBy)))
    const { shares, record } = tier.groups.divide({ limit, isForBatches }, filter)
    return {
      priority: tier.priority,
      limit,
      shares,
      costLedger: isByCost ? tier.ledger : undefined,
      record(jobs) {
        record(costsByGroup(jobs, isByCost))
        if (ratio === null || jobs.length === 0) return
        for (const each of passed) each.lead -= jobs.length * (ratio - 1)
        if (tier !== open.at(-1)) tier.lead += jobs.length
        // A priority that has left its slots to lower ones owes nothing, so its next job goes first.
        for (const each of tiers.slice(0, tiers.indexOf(tier)))
          if (!passed.includes(each)) each.lead = 0
      },
    }
  }

  return {
    set(name, probes) {
      for (const { priority, groups } of tiers) {
        const own = probes.filter(
          (probe) => priority === null || Math.floor(probe / kindSetCount) === priority,
        )
        groups.set(name, [...new Set(own.map((probe) => probe % kindSetCount))])
      }
    },
    first: (filter) =>
      tiers.map(({ groups }) => groups.first(filter)).find((name) => name !== undefined),
    nextTurn,
  }
}

function costsByGroup(
  jobs: readonly ChargedJob[],
  isByCost: boolean,
): ReadonlyMap<StoredQueue, readonly number[]> {
  const costs = new Map<StoredQueue, number[]>()
  for (const job of jobs) append(costs, job.queue, isByCost ? costOf(job) : 1)
  return costs
}

/** A row that was written manually may have any value. */
export function costOf({ options }: ChargedJob): number {
  const { cost } = storedFields(options)
  return typeof cost === 'number' && cost >= 1 ? Math.min(cost, MAX_COUNT) : 1
}
