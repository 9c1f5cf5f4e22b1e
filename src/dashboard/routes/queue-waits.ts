import type { Wait } from '../../core/contracts/client-context.ts'
import { sumCounts } from '../../core/counts.ts'
import type { QueueRecord } from '../../index.ts'
import { queueKindKey } from '../../metrics/worker-counts.ts'
import type { KindResponse, WaitReason, WaitResponse } from '../api-types/overview.ts'

const STATES = ['due', 'retrying', 'scheduled', 'paused', 'suspended'] as const

/** Gives each pending job one reason. `known` has the reasons that the counts of `kinds` do not tell apart. */
export function toWaitResponses(
  kinds: readonly KindResponse[],
  queues: readonly QueueRecord[],
  known: readonly Wait[],
): readonly WaitResponse[] {
  const settings = new Map(queues.map((each) => [each.queue, each]))
  const knownOf = Map.groupBy(known, ({ queue, kind }) => queueKindKey(queue, kind))
  const counted = kinds.flatMap((kind) =>
    waitsOf(kind, settings.get(kind.queue), knownOf.get(queueKindKey(kind.queue, kind.kind)) ?? []),
  )
  const uncounted = known.flatMap(({ queue, among, reason, jobs: value, exact }) =>
    among === null ? { queue, reason, jobs: { value, exact } } : [],
  )
  const merged = new Map<string, WaitResponse>()
  for (const wait of [...counted, ...uncounted]) {
    const key = `${wait.reason} ${wait.queue}`
    const earlier = merged.get(key)
    merged.set(key, earlier ? { ...wait, jobs: sumCounts([earlier.jobs, wait.jobs]) } : wait)
  }
  return [...merged.values()].filter(({ jobs }) => jobs.value > 0)
}

function waitsOf(
  kind: KindResponse,
  settings: QueueRecord | undefined,
  known: readonly Wait[],
): readonly WaitResponse[] {
  const { queue } = kind
  return STATES.flatMap((state) => {
    const { exact } = kind[state]
    let rest = kind[state].value
    const parts = known
      .filter(({ among }) => among === state)
      .map((each) => {
        // The two reads have different snapshots, but the parts must add up to the count.
        const value = Math.min(each.jobs, rest)
        rest -= value
        return { queue, reason: each.reason, jobs: { value, exact: exact && each.exact } }
      })
    const reason = state === 'due' ? dueReason(kind, settings) : state
    return [...parts, { queue, reason, jobs: { value: rest, exact } }]
  })
}

/** The first obstacle to remove, for due jobs whose group is not stopped. */
function dueReason({ workers }: KindResponse, settings: QueueRecord | undefined): WaitReason {
  if (settings?.paused === true) return 'queue-paused'
  if (settings?.limits?.heldUntil) return 'queue-held'
  if (workers === 0) return 'no-worker'
  const { effective = {}, isWaiting = false } = settings?.limits ?? {}
  // A queue without limits also counts as waiting while one of its groups is on hold.
  return isWaiting && Object.keys(effective).length > 0 ? 'limit' : 'turn'
}
