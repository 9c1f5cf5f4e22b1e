import { checkName, checkOptions } from '../core/names.ts'
import type { Warn } from '../core/warn.ts'
import type { Runner } from '../database/connections/executor.ts'
import { decisionParams } from '../journal/decisions.ts'
import type { DecisionOptions } from '../journal/decisions.ts'
import { defaultsFrom, encodeDefaults } from '../jobs/define/queue-defaults.ts'
import type { QueueDefaults } from '../jobs/define/queue-defaults.ts'
import type { JobSummary } from '../jobs/inspect/list-options.ts'
import { summaryOf } from '../jobs/inspect/records.ts'
import { InvalidOptionError } from '../errors.ts'
import type { QueueSettings } from './queue-settings.ts'
import { listQueues, nextJobs, pauseQueue, resumeQueue, setQueueDefaults } from './statements.ts'
import { looksLikePattern, rejectPausePattern } from './wildcards.ts'

/** A queue, and whether it is paused. */
export interface QueueRecord {
  readonly queue: string
  readonly paused: boolean
  readonly pausedSince: Date | null
  /** Who paused it. Null: it is not paused, or the caller passed no `by`. */
  readonly pausedBy: string | null
  readonly pausedWhy: string | null
  /** The defaults for its new jobs. Null: none are set. */
  readonly defaults: QueueDefaults | null
}

export interface NextOptions {
  /** How many jobs, at most 1 000. Default 50. */
  limit?: number | undefined
}

/** A pending job, without input and carry. */
export type NextJob = Extract<JobSummary, { readonly state: 'pending' }>

/**
 * Pauses queues and sets their defaults. You do not create queues: a queue exists as soon as a job
 * names it.
 */
export interface Queues {
  /** Lists the queues that have waiting jobs, workers or settings. */
  list(): Promise<readonly QueueRecord[]>
  /**
   * Lists the due jobs of a queue in the order in which workers take them: by priority, then by due
   * time, then by id. It is fast, however many jobs are due. A paused queue lists those that a
   * resume would release.
   *
   * A worker runs only the kinds that it handles. While several priorities wait, it also keeps every
   * fourth slot for a lower one (`fairness`), so some jobs start earlier than their position
   * suggests.
   *
   * @example
   * const [first] = await mill.queues.next('mail', { limit: 1 })
   */
  next(queue: string, options?: NextOptions): Promise<readonly NextJob[]>
  /**
   * Pauses a queue. Within a second no worker takes jobs from it any more. Running jobs continue, and
   * you can still enqueue. Pausing a paused queue changes nothing. Throws `InvalidOptionError` for a
   * pattern such as `'*'`.
   *
   * @example
   * await mill.queues.pause('mail', { by: 'ada', why: 'the provider is down' })
   */
  pause(queue: string): Promise<void>
  /** The same, and records who does it and why: see `mill.decisions`. */
  pause(queue: string, options?: DecisionOptions): Promise<void>
  /** Ends a pause. Within a second workers take jobs from the queue again. */
  resume(queue: string): Promise<void>
  /** The same, and records who does it and why: see `mill.decisions`. */
  resume(queue: string, options?: DecisionOptions): Promise<void>
  /**
   * Sets defaults for new jobs of a queue. They apply where neither `enqueue` nor the kind sets an
   * option. They replace the defaults that were set before; `{}` removes them.
   *
   * Jobs that this client enqueues have them at once. Other clients know them within a second if they
   * have a worker, and otherwise within five. Throws `InvalidOptionError`.
   *
   * @example
   * await mill.queues.set('mail', { priority: 'low', retry: { failures: 3 } })
   */
  set(queue: string, defaults: QueueDefaults): Promise<void>
  /** The same, and records who does it and why: see `mill.decisions`. */
  set(queue: string, defaults: QueueDefaults, options?: DecisionOptions): Promise<void>
}

export interface QueuesOptions {
  readonly runner: () => Runner
  readonly queueSettings: QueueSettings
  readonly warn: Warn
}

export function createQueues({ runner, queueSettings, warn }: QueuesOptions): Queues {
  async function checkWildcard(method: keyof Queues, queue: string): Promise<void> {
    if (!(await looksLikePattern(runner(), queue))) return
    if (method === 'pause') await rejectPausePattern(runner(), queue)
    warn(
      `* is not a wildcard in queues.${method}(): it applies only to a queue named "${queue}". Pass each queue by its name.`,
    )
  }

  return {
    async list() {
      const rows = await runner().run(listQueues, {})
      return rows.map((row) => ({
        queue: row.queue,
        paused: row.paused_at !== null,
        pausedSince: row.paused_at === null ? null : new Date(row.paused_at),
        pausedBy: row.paused_by,
        pausedWhy: row.paused_why,
        defaults: row.defaults === null ? null : defaultsFrom(row.defaults),
      }))
    },
    async next(queue, options = {}) {
      checkOptions('next()', options, ['limit'])
      const limit = limitOf(options.limit)
      await checkWildcard('next', checkName('queue', queue))
      const rows = await runner().run(nextJobs, { queue, most: limit })
      return rows.map(summaryOf).filter(isPending)
    },
    async pause(queue: string, ...rest: unknown[]) {
      const decision = decisionParams('pause()', rest)
      await checkWildcard('pause', checkName('queue', queue))
      await runner().run(pauseQueue, { queue, ...decision })
      await queueSettings.readChange(runner())
    },
    async resume(queue: string, ...rest: unknown[]) {
      const decision = decisionParams('resume()', rest)
      await checkWildcard('resume', checkName('queue', queue))
      await runner().run(resumeQueue, { queue, ...decision })
      await queueSettings.readChange(runner())
    },
    async set(queue: string, defaults: QueueDefaults, ...rest: unknown[]) {
      const decision = decisionParams('queues.set()', rest)
      const text = encodeDefaults(defaults)
      await checkWildcard('set', checkName('queue', queue))
      await runner().run(setQueueDefaults, { queue, defaults: text, ...decision })
      await queueSettings.readChange(runner())
    },
  }
}

const MAX_NEXT_LIMIT = 1_000

function limitOf(limit: unknown = 50): number {
  if (
    typeof limit === 'number' &&
    Number.isInteger(limit) &&
    limit >= 1 &&
    limit <= MAX_NEXT_LIMIT
  ) {
    return limit
  }
  throw new InvalidOptionError('limit', limit, `expected an integer from 1 to ${MAX_NEXT_LIMIT}`)
}

function isPending(job: JobSummary): job is NextJob {
  return job.state === 'pending'
}
