import { runDetached } from '../../core/async/run-detached.ts'
import { isTraced, runChannel } from '../../core/contracts/telemetry.ts'
import type { JobTracing } from '../../core/contracts/tracing.ts'
import type { Executor } from '../../database/connections/executor.ts'
import { LeaseLostError, ShutdownError } from '../../errors.ts'
import { isLastChance } from '../claim/last-chance.ts'
import type { Prefetch } from '../claim/prefetch.ts'
import type { ClaimedRow } from '../claim/claim-statements.ts'
import type { Settler } from '../settle/settler.ts'
import { createRun } from './execution.ts'
import type { ActiveRun, ExecuteContext } from './active-run.ts'
import type { HandlerEnd, RunServices } from './run-internals.ts'
import type { LeaseRenewal } from '../lease/lease-renewal.ts'
import { createCappedRuns } from './capped-runs.ts'
import { hasTimeLeft } from './waiting-runs.ts'
import { createUnrecordedRuns } from '../settle/unrecorded-runs.ts'
import type { CancelWatcher } from '../lease/cancel-watcher.ts'
import type { Successors } from '../maintenance/successors.ts'
import type { Wakeup } from '../claim/wakeup.ts'
import type { WorkerSetup } from '../options.ts'
import type { TrackedRuns } from '../lease/tracked-runs.ts'
import { createRunSet } from './run-set.ts'
import type { Slots, ClaimSlots } from '../claim/slots.ts'
import { createRunStarter } from './run-starter.ts'
import { createStallMonitor } from './stall-monitor.ts'
import type { StallReports } from '../maintenance/stall-reports.ts'
import { createTickBudget } from './tick-budget.ts'
import { createBatches } from '../batch/batches.ts'
import type { Batches } from '../batch/batches.ts'
import type { WorkerLimits } from '../claim/limits/worker-limits.ts'
import type { HandledKind } from '../handlers.ts'

/**
 * Runs the handlers. A claimed job starts as soon as there is a slot; until then it waits in
 * this process. When its handler has ended, the outcome goes to `settle/` and the slot to the
 * next job. A run is one object from its claim to its record, because thousands exist at a
 * time: see ADR 0016.
 */
export interface Runs {
  /**
   * Takes claimed jobs in the order in which they should start. The caller has taken their slots.
   * Jobs that cannot run here are put back. `isLimited`: they were claimed within the limits of their queue.
   */
  dispatch(rows: readonly ClaimedRow[], isLimited: boolean): void
  /** The slots as they count for a kind with a batch handler. */
  batchSlots(handled: HandledKind): ClaimSlots
  /**
   * Puts back those waiting jobs for which this is true, for example because their
   * queue was paused.
   */
  putBack(matches: (run: Pick<ActiveRun, 'queue' | 'isLimited'>) => boolean): void
  /**
   * To be called when the worker stops. Puts back waiting jobs, and signals the running ones.
   */
  windDown(): void
  /** Puts back the running jobs, even if their handlers do not end. */
  releaseAll(): void
  /** The runs whose handlers are running. */
  readonly active: readonly ActiveRun[]
  /** Resolves when no handler runs and all outcomes are written. */
  ended(): Promise<void>
}

export interface RunsOptions {
  readonly worker: string
  readonly executor: Executor
  readonly setup: WorkerSetup
  readonly services: RunServices
  readonly slots: Slots
  readonly wakeup: Pick<Wakeup, 'slotFreed' | 'wake'>
  readonly prefetch: Pick<Prefetch, 'rate'>
  readonly tracked: TrackedRuns
  readonly leases: Pick<LeaseRenewal, 'onRunAdded'>
  readonly cancels: Pick<CancelWatcher, 'onRunAdded'>
  readonly settler: Settler
  /** Called for each run whose outcome is stored. */
  readonly onRecorded: (run: ActiveRun) => void
  readonly successors: Pick<Successors, 'completed'>
  readonly stallReports: Pick<StallReports, 'report' | 'lost'>
  readonly limits: WorkerLimits
  readonly isStepped: boolean
  readonly tracing: JobTracing | undefined
}

export function createRuns(options: RunsOptions): Runs {
  const { worker, executor, setup, services, slots, wakeup, tracked, leases, settler, limits } =
    options
  const { clock, events } = executor
  const { kinds, concurrency, failures } = setup
  const onWriteError = settler.onWriteError
  const context: ExecuteContext = {
    worker,
    clock,
    services,
    failures,
    onAborted,
    onEnd,
    onWritten,
    onWriteError,
  }
  const unrecordedRuns = createUnrecordedRuns(worker, executor)
  const active = createRunSet()
  const starter = createRunStarter(executor.origin, options.tracing)
  const stalls = createStallMonitor({ clock, active, onStall: options.stallReports.report })
  const tickBudget = createTickBudget({ concurrency, onNextTick: startWaiting })
  let isStarting = false
  // When the last run ended. The next one can start at that time, without reading the clock again.
  let endedAt = 0
  let isWindingDown = false
  // How many runs are not recorded yet, and how many jobs are being put back.
  let unwritten = 0
  let allWritten: (() => void) | undefined
  const waiting = createCappedRuns<ActiveRun>({
    clock,
    slots,
    canWait: (run) => !isLastChance(run.row),
    onParked: wakeup.slotFreed,
    onDropped,
  })
  const batchesByKind = new Map<string, Batches>()
  for (const [name, { batch: settings }] of kinds) {
    if (settings === undefined) continue
    const { isStepped } = options
    batchesByKind.set(
      name,
      createBatches({
        clock,
        settings,
        slots,
        isStepped,
        isLimited: limits.queues.has,
        onReady: startWaiting,
        onClosed: wakeup.wake,
        onDropped,
      }),
    )
  }
  const batches = [...batchesByKind.values()]

  function onDropped(run: ActiveRun, isLost: boolean): void {
    tracked.remove(run)
    releaseSlot(run)
    if (isLost) unrecordedRuns.report(run)
    else handBack(run.row)
  }

  function dispatch(rows: readonly ClaimedRow[], isLimited: boolean): void {
    const now = clock.now()
    const claimed: ActiveRun[] = []
    for (const row of rows) {
      const handled = kinds.get(row.kind)
      // The response to the claim may arrive so late that the lease has ended, or nearly. Then
      // another worker runs the job.
      const isTooLate = !hasTimeLeft(row.lease_ends_at - now, row.lease_ms)
      // Some jobs may have been claimed before the worker learned that their queue is paused or limited.
      const isStopped = limits.isPaused(row.queue) || (!isLimited && limits.queues.has(row.queue))
      if (isWindingDown || isTooLate || handled === undefined || isStopped) {
        if (!tracked.has(row.job_id, row.run)) handBack(row)
        releaseSlot(row)
        continue
      }
      const run = createRun(row, handled, context)
      run.isLimited = isLimited
      // After a failover that lost the claim, a job may be claimed again with the same run number
      // while its first run is still here.
      if (tracked.add(run)) claimed.push(run)
      else releaseSlot(row)
    }
    watchLeases(claimed)
    // A claim for a batch handler has only its kind.
    const ofKind = batchesByKind.get(claimed[0]?.kind ?? '')
    if (ofKind !== undefined) ofKind.add(claimed)
    // A limited job uses its slot and its tokens from the claim on.
    else if (isLimited) waiting.addFirst(claimed)
    else addToWaiting(claimed)
    startWaiting()
  }

  function releaseSlot({ kind, queue }: Pick<ActiveRun, 'kind' | 'queue'>): void {
    slots.release(kind, queue)
    wakeup.slotFreed()
  }

  /** These leases started together, so the shortest must be renewed first. */
  function watchLeases(claimed: readonly ActiveRun[]): void {
    let [soonest] = claimed
    if (soonest === undefined) return
    for (const run of claimed) if (run.leaseMs < soonest.leaseMs) soonest = run
    leases.onRunAdded(soonest)
  }

  /**
   * A job that one crash would end must not wait for a slot. It was claimed for a free one, but the
   * rotation of queues may have moved it back. If another job has taken that slot meanwhile, it is
   * returned.
   */
  function addToWaiting(claimed: readonly ActiveRun[]): void {
    const idle = Math.max(0, concurrency - busySlots() - waiting.size)
    const isInOrder = claimed.every((run, index) => index < idle || !isLastChance(run.row))
    const first = isInOrder ? [] : claimed.filter((run) => isLastChance(run.row))
    for (const run of first) waiting.add(run)
    for (const run of claimed) if (!run.isWaiting) waiting.add(run)
    for (const run of first.slice(idle)) waiting.drop(run, false)
  }

  function onAborted(run: ActiveRun, reason: Error): void {
    const list = batchesByKind.get(run.kind) ?? waiting
    list.drop(run, reason instanceof LeaseLostError)
  }

  function startWaiting(): void {
    // A handler that returns without waiting ends inside of this loop, and its end calls this
    // function again.
    if (isStarting || !canStart()) return
    isStarting = true
    try {
      // The end of one run starts the next one, which must not inherit the
      // AsyncLocalStorage of the first.
      runDetached(startAll)
    } finally {
      isStarting = false
    }
  }

  function startAll(): void {
    // Looked up once for all runs that start now.
    const isObserved = isTraced(runChannel)
    let now = clock.now()
    while (canStart()) {
      const ofKind = batches.length === 0 ? undefined : batches.find(isReady)
      if (ofKind !== undefined) {
        for (const run of ofKind.next(now)) start(run, now, isObserved)
        continue
      }
      const run = waiting.next(now)
      if (run === undefined) continue
      start(run, now, isObserved)
      now = run.isEnded ? endedAt : clock.now()
    }
  }

  function canStart(): boolean {
    return (
      (waiting.size > 0 || batches.some(isReady)) &&
      busySlots() < concurrency &&
      tickBudget.canStart
    )
  }

  function busySlots(): number {
    let busy = active.size
    for (const { extraRuns } of batches) busy -= extraRuns
    return busy
  }

  function start(run: ActiveRun, now: number, isObserved: boolean): void {
    active.add(run)
    options.cancels.onRunAdded(run)
    run.startedAt = now
    events.emit('started', run)
    tickBudget.started(now)
    unwritten += 1
    if (run.batchCall === undefined) options.prefetch.rate.started(now)
    for (const { rate } of slots.caps.of(run)) rate.started(now)
    stalls.started()
    starter.start(run, isObserved)
  }

  function onEnd(run: ActiveRun, end: HandlerEnd): void {
    endedAt = clock.now()
    if (run.batchCall === undefined) options.prefetch.rate.ended(endedAt)
    for (const { rate } of slots.caps.of(run)) rate.ended(endedAt)
    run.isEnded = true
    run.ranMs = Math.round(endedAt - run.startedAt)
    active.remove(run)
    stalls.ended(run, endedAt)
    starter.ended(run, end)
    slots.release(run.kind, run.queue)
    if (run.batchCall !== undefined) batchesByKind.get(run.kind)?.ended(run)
    startWaiting()
    wakeup.slotFreed()
    if (end.type === 'update') settler.write(run)
    else onWritten(run, end.type === 'settled')
    if (end.type === 'settled') {
      options.successors.completed(run.kind)
      events.emit('completed', run)
    }
    if (end.type === 'left') tracked.leave(run)
  }

  function onWritten(run: ActiveRun, isApplied: boolean): void {
    tracked.remove(run)
    if (isApplied) options.onRecorded(run)
    else reportLost(run)
    limits.sharing.onLeaseEnded(run.queue)
    settler.written()
    written()
  }

  function reportLost(run: ActiveRun): void {
    // The timer may not have noticed the stall yet.
    stalls.check()
    unrecordedRuns.report(run)
    unwritten += 1
    void options.stallReports.lost(run).then(written)
  }

  function handBack(row: ClaimedRow): void {
    unwritten += 1
    void settler.handBack(row).then(() => {
      limits.sharing.onLeaseEnded(row.queue)
      written()
    })
  }

  function written(): void {
    unwritten -= 1
    if (unwritten === 0) allWritten?.()
  }

  function putBack(matches: (run: ActiveRun) => boolean): void {
    for (const list of [waiting, ...batches]) list.putBack(matches)
  }

  return {
    dispatch,
    batchSlots: ({ kind }) => batchesByKind.get(kind.name)?.slots ?? slots,
    putBack,
    windDown() {
      isWindingDown = true
      unrecordedRuns.close()
      putBack(() => true)
      const reason = new ShutdownError()
      for (const run of active.all()) run.shutDown(reason, setup.abort)
    },
    releaseAll() {
      for (const run of active.all()) run.release()
      stalls.stop()
    },
    get active() {
      return active.all()
    },
    ended: () =>
      new Promise((resolve) => {
        allWritten = resolve
        if (unwritten === 0) resolve()
      }),
  }
}

function isReady({ hasReady }: Batches): boolean {
  return hasReady
}
