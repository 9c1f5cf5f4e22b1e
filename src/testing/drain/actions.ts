import { toArrayLiteral } from '../../core/array-literal.ts'
import { createWarnOnce } from '../../core/warn.ts'
import { warnAboutSuperseded } from '../../jobs/dedup/dedup-warnings.ts'
import { supersedeJobs } from '../../jobs/dedup/admission-statements.ts'
import { releaseReruns } from '../../jobs/dedup/rerun-statements.ts'
import { MAX_KEYS, takeTurns } from '../../outbox/turn-statements.ts'
import { dueFire, fireKeyed, firePlain } from '../../schedules/fire/fire.ts'
import { soonestSchedules } from '../../schedules/statements.ts'
import type { ClaimedRow } from '../../worker/claimed-row.ts'
import { createTrackedRuns } from '../../worker/lease/tracked-runs.ts'
import { createCleaner } from '../../worker/maintenance/cleaner.ts'
import { createLostClaims } from '../../worker/claim/send/lost-claims.ts'
import { createRecovery } from '../../worker/maintenance/recovery.ts'
import type { WorkerSetup } from '../../worker/options.ts'
import type { WorkerContext } from '../../worker/worker-context.ts'
import type { DrainAction } from './next-action.ts'
import { createRelatives, emitCancelled } from '../../jobs/workflow/relatives.ts'
import { wakeSuspended } from '../../jobs/workflow/wake.ts'
import { sizeAfter } from '../../worker/batch/batch-handler.ts'
import { queueOf } from '../../core/stored-queue.ts'
import { escapeQueueName } from '../../core/queue-patterns.ts'
import { createOnDemandClaimer, spaceOf } from '../../worker/claim/on-demand-claimer.ts'
import { servedQueues } from '../../worker/claim/discovery/served-queues.ts'
import type { LimitedQueues } from '../../worker/claim/limits/limited-queues.ts'
import { decodePolicy } from '../../jobs/define/policy.ts'
import { createAdmission } from '../../worker/claim/send/admission.ts'

/**
 * Performs an action with the worker's own code. False: nothing changed, because a row is locked.
 */
export type DrainActions = Readonly<
  Record<DrainAction['type'], (action: DrainAction) => Promise<boolean>>
>

export interface DrainActionsOptions {
  readonly worker: string
  readonly setup: WorkerSetup
  readonly context: WorkerContext
  /** Undefined: limits are ignored. */
  readonly limits: LimitedQueues | undefined
  readonly run: (rows: readonly ClaimedRow[]) => Promise<void>
}

export function createDrainActions({
  worker,
  setup,
  context,
  limits,
  run,
}: DrainActionsOptions): DrainActions {
  const { executor, hintUntil } = context
  const shared = createShared(worker, context)
  const { clock, events, lane, lostClaims } = shared
  const kinds = new Map([...setup.kinds].map(([name, { kind }]) => [name, kind]))
  const workflows = { ...shared, runner: lane, isStopped: () => false }
  const warnOnce = createWarnOnce(executor, worker, setup.kinds)
  let last: DrainAction | undefined

  /** An action that comes twice in a row has changed nothing. */
  function isNew(action: DrainAction): boolean {
    const before = last
    last = action
    return action.type !== before?.type || action.subject !== before.subject
  }

  return {
    async recover(action) {
      await createRecovery({ ...shared, intervalMs: () => 0 }).sweep()
      return isNew(action)
    },
    async relatives(action) {
      await createRelatives(workflows).ended([action.subject])
      return isNew(action)
    },
    async wake(action) {
      const { woken } = await wakeSuspended({ ...workflows, gatherMs: 0 })
      return isNew(action) || woken > 0
    },
    expire: async () => (await createCleaner({ ...shared, intervalMs: 0 }).expire()) > 0,
    async rerun() {
      const [row] = await lane.run(releaseReruns, { hint_until: hintUntil() })
      return row !== undefined && row.released > 0
    },
    async turn({ detail: keys }) {
      const [row] = await lane.run(takeTurns, {
        keys,
        most: MAX_KEYS,
        hint_until: hintUntil(),
      })
      return row !== undefined && (!row.is_more || row.given + row.cleared > 0)
    },
    async fire() {
      const params = { kinds: toArrayLiteral([...kinds.keys()]), most: 1, are_plain: false }
      const [row] = await lane.run(soonestSchedules, params)
      // A worker of the test may have been faster.
      if (row === undefined || (row.next_fire_at ?? 0) > clock.now()) return true
      const fire = dueFire(row, clock.now())
      const firing = { executor, hintUntil, kinds, warnOnce, write: context.writeJob }
      if (row.dedup_key !== null) return (await fireKeyed(fire, firing)) !== undefined
      return (await firePlain([fire], lane, firing)).length > 0
    },
    async supersede(action) {
      const superseded = await lane.run(supersedeJobs, { ids: toArrayLiteral([action.subject]) })
      emitCancelled(events, superseded)
      warnAboutSuperseded(superseded, warnOnce)
      return isNew(action) || superseded.length > 0
    },
    // The statement that finds this action has performed it.
    offer: () => Promise.resolve(true),
    async run({ detail: queue, kind, failures, options }) {
      const handled = setup.kinds.get(kind ?? '')
      if (handled === undefined) return false
      const { batch } = handled
      const mixesGroups = batch?.perGroup === false
      let hasHeld = false
      const claimer = createOnDemandClaimer({
        ...context,
        worker,
        lostClaims,
        admit: createAdmission({
          worker,
          executor,
          hintUntil,
          warnOnce,
          kinds: [handled.kind],
          onHeld: () => (hasHeld = true),
        }),
        limits,
        space: spaceOf([queue], [handled.kind]),
        // Only a claimer that searches charges a group for its turn.
        ...(limits?.turns.has(queueOf(queue)) === true && {
          served: { names: null, prefixes: [queue], has: (name) => name === queue },
        }),
        ...(mixesGroups && { served: servedQueues([escapeQueueName(queueOf(queue))]) }),
      })
      claimer.startSearching()
      const jobs = await claimer.claim(
        sizeAfter(failures ?? 0, batch?.size ?? 1, decodePolicy(options).failures),
      )
      if (jobs.length > 0) await run(jobs)
      return jobs.length > 0 || hasHeld
    },
  }
}

export async function recoverLostJobs(worker: string, context: WorkerContext): Promise<void> {
  await createRecovery({ ...createShared(worker, context), intervalMs: () => 0 }).sweep()
}

function createShared(worker: string, { executor, hintUntil, clockJumps }: WorkerContext) {
  const { clock, events, aheadMs } = executor
  const lane = executor.lane('claim')
  const tracked = createTrackedRuns()
  const shared = { worker, clock, events, aheadMs, hintUntil, lane, tracked, onFailure: rethrow }
  return { ...shared, clockJumps, lostClaims: createLostClaims({ ...shared, searchTimeoutMs: 0 }) }
}

/** A worker would warn and try again later. A test should fail. */
function rethrow(error: unknown): never {
  throw error
}
