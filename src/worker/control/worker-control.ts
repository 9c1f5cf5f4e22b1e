import { createWarn } from '../../core/warn.ts'
import type { JobSources } from '../job-sources.ts'
import type { Prefetch } from '../claim/capacity/prefetch.ts'
import type { Slots } from '../claim/capacity/slots.ts'
import type { Wakeup } from '../claim/loop/wakeup.ts'
import type { Maintenance } from '../maintenance/maintenance.ts'
import type { Workflows } from '../maintenance/workflows.ts'
import type { WorkerSetup } from '../options.ts'
import type { Dispatcher } from '../run/dispatch/dispatcher.ts'
import { createPauseWaiters } from './pause-waiters.ts'
import type { PauseWaitersOptions } from './pause-waiters.ts'
import { untilIdle } from './until-idle.ts'
import { describeQueue } from '../../core/stored-queue.ts'
import { findDueJobs } from './due-jobs.ts'
import type { DueJobs } from './due-jobs.ts'
import type { Finding } from './until-idle.ts'
import type { WorkerEnv } from '../part.ts'

/** Changes what a running worker takes, and waits for it to run out of jobs. */
export interface WorkerControl {
  setConcurrency(concurrency: number): void
  setQueues(queues: Pick<WorkerSetup, 'queues' | 'served' | 'queueCaps'>): void
  setPaused(isPaused: boolean): void
  /** For a paused worker: see `PauseWaiters`. */
  untilDrained(): Promise<void>
  untilIdle(signal: AbortSignal): Promise<void>
}

/** For waits that span the workers of a fleet. */
export interface WorkerActivity extends PauseWaitersOptions {
  readonly startedRuns: () => number
}

/** The setup of a running worker. Only `WorkerControl` changes it, and the other parts read it anew each time. */
export type LiveSetup = { -readonly [Key in keyof WorkerSetup]: WorkerSetup[Key] }

export interface WorkerControlOptions {
  readonly prefetch: Prefetch
  readonly slots: Slots
  readonly wakeup: Wakeup
  readonly dispatcher: Dispatcher
  readonly sources: JobSources
  readonly maintenance: Maintenance
  readonly workflows: Workflows
  readonly successors: { sweep(): Promise<void> }
  /** Whether a transaction of a handler holds the only connection. */
  readonly isConnectionHeld: () => boolean
}

export function createWorkerControl(
  env: WorkerEnv,
  options: WorkerControlOptions,
): WorkerControl & WorkerActivity {
  const { worker, executor, clock } = env
  const setup: LiveSetup = env.setup
  const { slots, wakeup, dispatcher, sources, maintenance, workflows } = options
  let pendingReports = 0
  // A fleet repeats `untilIdle`, which must neither fire later schedules nor repeat its warnings.
  let findWork: (() => Promise<Finding>) | undefined
  const warn = createWarn(executor)
  const activity: WorkerActivity = {
    startedRuns: () => dispatcher.startedCount,
    active: () => dispatcher.active,
    isWritten: () =>
      options.isConnectionHeld() ||
      (pendingReports === 0 && !sources.isClaiming && dispatcher.isWritten),
  }
  const waiters = createPauseWaiters(activity, { clock, warn: env.warnOnce })

  async function report(): Promise<void> {
    pendingReports += 1
    await maintenance.report()
    pendingReports -= 1
  }

  /** Replicas are found by their reports. So a list that was read before the report is wrong as well. */
  function reportQueues(): void {
    void report().then(sources.replicas.forget)
  }

  return {
    ...activity,
    setConcurrency(concurrency) {
      const isLower = concurrency < setup.concurrency
      setup.concurrency = concurrency
      slots.resize(concurrency)
      options.prefetch.rate.resize(concurrency)
      // They would wait longer than planned.
      if (isLower) dispatcher.putBack(() => true)
      dispatcher.resize()
      wakeup.wake()
      void report()
    },
    setQueues(queues) {
      Object.assign(setup, queues)
      dispatcher.changeQueues(sources.undispatched())
      sources.changeQueues()
      reportQueues()
    },
    setPaused(isPaused) {
      setup.isPaused = isPaused
      if (isPaused) dispatcher.putBack(() => true)
      else waiters.release()
      sources.changeQueues()
      reportQueues()
    },
    untilDrained: waiters.wait,
    untilIdle(signal) {
      // Otherwise a parent could be due a moment after the worker has ended.
      workflows.wakeAtOnce()
      const parts = [maintenance, workflows, options.successors]
      findWork ??= createWorkFinder(env, { sources, maintenance, parts })
      return untilIdle({
        signal,
        isQuiet: () =>
          slots.busy === 0 && !sources.isClaiming && !sources.isWaiting && dispatcher.isWritten,
        startBatches() {
          if (!sources.isClaiming && dispatcher.active.length === 0) dispatcher.startBatches()
        },
        startedRuns: activity.startedRuns,
        findWork,
        onIdle(delayed) {
          for (const text of delayWarnings(delayed)) warn(text, { worker })
        },
        onStuck(what) {
          sources.claimLoop.throwIfFailing()
          warn(
            `the worker ends although ${what} is due. An earlier warning has the cause, or an open transaction has locked it.`,
            { worker },
          )
        },
      })
    },
  }
}

const MAX_NAMED_QUEUES = 5

const DELAY_CAUSES = {
  rate: 'the rate limit lets none start within a second. To use the whole rate, give it a larger burst, or keep a worker running.',
  hold: 'they are on hold after RateLimited. A later worker runs them.',
}

function delayWarnings(delayed: DueJobs['delayed']): readonly string[] {
  return Object.entries(DELAY_CAUSES).flatMap(([cause, text]) => {
    const queues = [...delayed.keys()].filter((queue) => delayed.get(queue) === cause)
    if (queues.length === 0) return []
    const named = queues.slice(0, MAX_NAMED_QUEUES).map(describeQueue)
    const more = queues.length > named.length ? ` and ${queues.length - named.length} more` : ''
    return `the worker ends and leaves due jobs in ${named.join(', ')}${more}: ${text}`
  })
}

const NO_JOBS: DueJobs = { jobs: [], delayed: new Map() }

interface WorkFinderOptions {
  readonly sources: Pick<JobSources, 'markDue'>
  readonly maintenance: Pick<Maintenance, 'fireRemaining'>
  /** The parts that make jobs due, in an order in which none leaves work for an earlier one. */
  readonly parts: readonly { sweep(): Promise<void> }[]
}

// The worker waits this long for the next token of a rate. So it keeps to a rate of one job a second or more.
const MAX_RATE_WAIT_MS = 1_000

/** Returns the `findWork` of an `IdleCheck`. From now on only schedules that are due already are fired. */
function createWorkFinder(env: WorkerEnv, options: WorkFinderOptions): () => Promise<Finding> {
  const { setup, clock } = env
  const { sources } = options
  const fireRemaining = options.maintenance.fireRemaining()
  // At once, because a worker with a backlog may be stopped before it is ever quiet. Each check repeats it, and reports errors.
  const firstFire = fireRemaining().catch(() => undefined)

  return async () => {
    const startedAt = clock.elapsed()
    await firstFire
    const schedule = await fireRemaining()
    for (const part of options.parts) await part.sweep()
    // The clock of a test stands still, so no token would come.
    const maxWaitMs = clock.elapsed() === startedAt ? 0 : MAX_RATE_WAIT_MS
    const { jobs, delayed } = setup.isPaused ? NO_JOBS : await findDueJobs(setup, env, maxWaitMs)
    for (const job of jobs) if (job.waitMs === 0) sources.markDue(job.queue, job.dueAt)
    const [job] = jobs.toSorted((a, b) => a.waitMs - b.waitMs)
    if (job?.waitMs === 0) return { type: 'due', what: `a job of ${describeQueue(job.queue)}` }
    if (job !== undefined) return { type: 'rate', waitMs: job.waitMs }
    if (schedule === undefined) return { type: 'none', delayed }
    return { type: 'due', what: `schedule ${JSON.stringify(schedule)}` }
  }
}
