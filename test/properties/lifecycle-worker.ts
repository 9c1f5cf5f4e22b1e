import type { Executor } from '../../src/database/connections/executor.ts'
import { GiveUp, RetryIn } from '../../src/index.ts'
import { decodeJson, encodeJson } from '../../src/core/json.ts'
import type { NewJob as PreparedJob } from '../../src/jobs/enqueue/new-job.ts'
import { decodePolicy } from '../../src/jobs/define/policy.ts'
import { createQueueSettings } from '../../src/queues/queue-settings.ts'
import { createClaimer } from '../../src/worker/claim/claimer.ts'
import type { Claimer } from '../../src/worker/claim/claimer-types.ts'
import type { ClaimedRow } from '../../src/worker/claimed-row.ts'
import {
  afterPause,
  afterRelease,
  afterReturn,
  afterThrow,
  afterUndecodable,
} from '../../src/worker/settle/outcome.ts'
import type { JobRun } from '../../src/worker/settle/outcome.ts'
import { createFreedKeys } from '../../src/worker/maintenance/freed-keys.ts'
import type { FreedKeys } from '../../src/worker/maintenance/freed-keys.ts'
import { renewLeases, saveCarry } from '../../src/worker/lease/lease-statements.ts'
import { createScanPositions } from '../../src/worker/claim/plan/scan-positions.ts'
import { createCaps } from '../../src/worker/claim/capacity/caps.ts'
import { kindSetsOf } from '../../src/worker/claim/plan/probes.ts'
import { createRecovery } from '../../src/worker/maintenance/recovery.ts'
import type { JobUpdate as WrittenFate } from '../../src/worker/settle/settle-statements.ts'
import { createBatchSettler } from '../../src/worker/settle/batch-settler.ts'
import { settlementOf } from '../../src/worker/settle/settlement.ts'
import { createLostClaims } from '../../src/worker/claim/send/lost-claims.ts'
import type { WorkerName } from './lifecycle-actions.ts'
import { WORKERS } from './lifecycle-apply.ts'
import type { Claimed } from './lifecycle-apply.ts'
import { KINDS } from './lifecycle-kinds.ts'
import type { RunEnd, Run } from './lifecycle-model.ts'
import { queueOf } from '../../src/core/stored-queue.ts'
import { createAdmission } from '../../src/worker/claim/send/admission.ts'

/** The components of three workers, called on demand instead of by their loops. */
export interface WorkerParts {
  claim(worker: WorkerName, once: boolean): Promise<readonly Claimed[]>
  settle(run: Run, runEnd: RunEnd, followUps: readonly PreparedJob[]): Promise<boolean>
  checkpoint(run: Run, carry: number): Promise<boolean>
  /** How many leases were renewed. */
  renew(worker: WorkerName): Promise<number>
  /** Forgets its runs, like a process that crashed and restarted under the same name. */
  crash(worker: WorkerName): void
  recover(worker: WorkerName): Promise<void>
  learnPauses(): Promise<void>
}

interface Known {
  readonly row: ClaimedRow
  readonly worker: WorkerName
  isHeld: boolean
}

/** Created for each sequence: no runs, no scan positions, and all slots free. */
export async function workerParts(executor: Executor): Promise<WorkerParts> {
  const { clock } = executor
  const lane = executor.lane('maintenance')
  const queueSettings = createQueueSettings({ clock, enqueueLane: () => lane, isAlone: false })
  const known = new Map<string, Known>()
  const parts = new Map<WorkerName, Parts>()
  await queueSettings.readChange(lane)

  function partsOf(worker: WorkerName): Parts {
    const created = parts.get(worker) ?? newParts(worker)
    parts.set(worker, created)
    return created
  }

  function newParts(worker: WorkerName): Parts {
    const lostClaims = createLostClaims({
      worker,
      clock,
      lane,
      searchTimeoutMs: 60_000,
      hintUntil,
    })
    const freed = createFreedKeys({
      lane,
      events: executor.events,
      mayHaveWaiters: () => true,
      hintUntil,
      onFailure,
    })
    const plan = WORKERS[worker]
    const own = (): readonly Known[] =>
      [...known.values()].filter((each) => each.worker === worker && each.isHeld)
    const count = (is: (row: ClaimedRow) => boolean): number =>
      own().filter(({ row }) => is(row)).length
    const free = (): number => plan.slots - own().length
    const fits = (cap: number | undefined, used: number): number =>
      Math.max(0, Math.min((cap ?? plan.slots) - used, free()))
    const names = Object.keys(KINDS).map((name) => ({
      name,
      concurrency: plan.kindCaps[name] ?? null,
    }))
    return {
      claimer: createClaimer({
        worker,
        clock,
        aheadMs: () => 0,
        space: {
          queues: plan.queues,
          kindSets: kindSetsOf(names),
          queueCaps: new Map(Object.entries(plan.queueCaps)),
        },
        slots: {
          free,
          freeOfKind: (kind) =>
            fits(
              plan.kindCaps[kind],
              count((row) => row.kind === kind),
            ),
          freeOfQueue: (queue) =>
            fits(
              plan.queueCaps[queueOf(queue)],
              count((row) => row.queue === queue),
            ),
          immediate: free,
          noteClaim: () => undefined,
          caps: createCaps({ kinds: new Map(), queueCaps: new Map() }),
          get idle() {
            return free()
          },
        },
        positions: createScanPositions(),
        lostClaims,
        admit: createAdmission({ worker, executor, hintUntil, kinds: Object.values(KINDS) }),
        ratio: plan.ratio,
        queues: queueSettings,
        isListening: () => false,
        claimLane: executor.lane('claim'),
        scanLane: lane,
      }),
      settler: createBatchSettler({
        worker,
        clock,
        lane: executor.lane('settle'),
        hintUntil,
        signal: new AbortController().signal,
        onKeysSettled: freed.ended,
        onFailure,
      }),
      freed,
      recoverer: createRecovery({
        worker,
        clock,
        aheadMs: () => 0,
        lane,
        tracked: {
          ...NO_TRACKED_RUNS,
          has: (id, run) => known.get(keyOf({ id, run, worker }))?.isHeld === true,
        },
        lostClaims,
        intervalMs: () => 10_000,
        clockJumps: () => 0,
        hintUntil,
        onFailure,
      }),
    }
  }

  /** Like the claim loop: claims again while there may be more jobs. */
  async function claim(worker: WorkerName, once: boolean): Promise<readonly Claimed[]> {
    const { claimer: own } = partsOf(worker)
    const all: Claimed[] = []
    await own.rescan()
    for (let again = true; again;) {
      const { jobs, hasMore } = await own.claim()
      again = !once && (hasMore || jobs.length > 0)
      for (const row of jobs) {
        known.set(keyOf({ id: row.job_id, run: row.run, worker }), { row, worker, isHeld: true })
        all.push(claimedFrom(row, worker))
      }
    }
    return all
  }

  async function settle(
    run: Run,
    runEnd: RunEnd,
    followUps: readonly PreparedJob[],
  ): Promise<boolean> {
    const each = known.get(keyOf(run))
    if (each === undefined) throw new Error(`no worker claimed ${keyOf(run)}`)
    each.isHeld = false
    const own = partsOf(each.worker)
    const settled = { update: toUpdate(each.row, runEnd), worker: each.worker }
    const applied = await own.settler.settle({ ...settlementOf(each.row, settled), followUps })
    await own.freed.idle()
    return applied
  }

  async function renew(worker: WorkerName): Promise<number> {
    const runs = [...known.values()]
      .filter((each) => each.worker === worker && each.isHeld)
      .map(({ row }) => ({ id: row.job_id, run: row.run }))
    const held = await executor
      .lane('renew')
      .run(renewLeases, { runs: JSON.stringify(runs), worker })
    return held.length
  }

  return {
    claim,
    settle,
    renew,
    async checkpoint(run, carry) {
      const saved = await executor
        .lane('settle')
        .run(saveCarry, { ...run, carry: encodeJson({ n: carry }) })
      return saved.length > 0
    },
    crash(worker) {
      for (const each of known.values()) if (each.worker === worker) each.isHeld = false
    },
    async recover(worker) {
      await partsOf(worker).recoverer.sweep()
    },
    learnPauses: () => queueSettings.readChange(lane),
  }
}

interface Parts {
  readonly claimer: Claimer
  readonly settler: ReturnType<typeof createBatchSettler>
  /** Makes jobs due that waited for the run it settled. */
  readonly freed: FreedKeys
  readonly recoverer: ReturnType<typeof createRecovery>
}

const NO_TRACKED_RUNS = {
  add: () => true,
  remove: () => undefined,
  get: () => undefined,
  leave: () => undefined,
  wasLeft: () => false,
  all: () => [].values(),
  size: 0,
  shortestLease: Number.POSITIVE_INFINITY,
}

function hintUntil(): string {
  return '-infinity'
}

function keyOf({ id, run, worker }: Run): string {
  return `${id} ${run} ${worker}`
}

function claimedFrom(row: ClaimedRow, worker: WorkerName): Claimed {
  return {
    id: row.job_id,
    kind: row.kind,
    run: row.run,
    worker,
    at: row.lease_ends_at - row.lease_ms,
    ends: row.lease_ends_at,
    failures: row.failures,
    v:
      row.decoded === undefined
        ? (numberIn(row.payload, 'v') ?? Number.NaN)
        : numberField(row.decoded, 'v'),
    carry: numberIn(row.carry, 'n'),
  }
}

/** A field of a JSON string; null if the string is null. */
export function numberIn(text: string | null, field: string): number | null {
  if (text === null) return null
  return numberField(decodeJson(text), field)
}

function numberField(value: unknown, field: string): number {
  if (typeof value !== 'object' || value === null) return Number.NaN
  return Number(Reflect.get(value, field))
}

/** The update that a worker would send for this end of a run. */
function toUpdate(row: ClaimedRow, { how, ms, carry }: RunEnd): WrittenFate {
  const policy = decodePolicy(row.options)
  const { job_id: id, run, failures } = row
  const job: JobRun = { id, run, failures, policy, remarks: {} }
  const left = carry === null ? undefined : encodeJson({ n: carry })
  switch (how) {
    case 'complete':
      return afterReturn(job, encodeJson({ run }))
    case 'pause':
      return afterPause(job, { until: { delay_ms: ms ?? 0 }, carry: left })
    case 'retry':
      return afterThrow(job, ms === null ? new Error('as drawn') : new RetryIn(ms), left)
    case 'give-up':
      return afterThrow(job, new GiveUp('as drawn'), left)
    case 'undecodable':
      return afterUndecodable(job, new Error('as drawn'))
    case 'release':
    case 'lapse':
      return afterRelease(job)
  }
}

/** No component may fail. */
export function onFailure(error: unknown): never {
  throw error
}
