import { setTimeout as pause } from 'node:timers/promises'
import { circuitBreaker, GiveUp, RateLimited } from 'millrace'
import type { Duration } from 'millrace'
import { collect } from '../../support/collect.ts'
import type { Attempt, Query } from './attempt.ts'
import type { Combination } from './dimensions.ts'
import { countEntries, has, hasRestarted, isBefore, wasAborted } from './history.ts'
import type { History, ObservedRun } from './history.ts'
import {
  BACKOFF_MS,
  emptyTransaction,
  eventItem,
  firstRepeatedItem,
  LEASE_MS,
  PROVIDER_ERROR,
  RETRIES,
  SUBJECT,
} from './kinds.ts'
import { now, only } from './log.ts'
import type { Operator } from './operator.ts'

export type ProcessFault = 'deploy' | 'kill' | 'freeze' | 'disconnect'

/** Something that happens to a run, and the evidence that it did. */
export interface TrialEvent {
  /** The handler's part. It has `query` inside a transaction. */
  inHandler?(attempt: Attempt, query?: Query): Promise<void> | void
  /** The operator's part while the run is in progress, and after it has ended. */
  during?(operator: Operator, job: string): Promise<void>
  after?(operator: Operator, job: string): Promise<void>
  readonly fault?: ProcessFault
  /** It hits every run of the job. */
  readonly repeats?: boolean
  /** It happens outside the step, the lock and the transaction. */
  isBeforeItem?(combination: Combination): boolean
  happened(run: ObservedRun, history: History): boolean
}

export class PlannedError extends Error {
  override readonly name = 'PlannedError'
}

class ProviderError extends Error {
  override readonly name = PROVIDER_ERROR
}

/** How long a handler continues after its signal has aborted. */
const CLEANUP_MS = 400

const error: TrialEvent = {
  inHandler(attempt) {
    attempt.emit({ what: 'failing', item: positionOf(attempt) })
    throw new PlannedError('the partner responded with 500')
  },
  happened: (run) => has(run, 'failing') && !run.isLost,
}

const kill: TrialEvent = {
  fault: 'kill',
  isBeforeItem: needsOnlyConnection,
  inHandler: (_, query) => stay(() => false, query),
  happened: (run) => run.isLost && run.wasHit,
}

export const EVENTS: Readonly<Record<Combination['event'], TrialEvent>> = {
  none: { happened: () => true },
  error,
  'always-error': { ...error, repeats: true },
  '429': rateLimited(() => new RateLimited(BACKOFF_MS)),
  'long-429': longRateLimit((options) => new RateLimited(30 * 86_400_000, options)),
  'header-429': longRateLimit((options) => RateLimited.fromHeader('2592000.0', options)),
  'unreadable-429': longRateLimit((options) => new RateLimited(new Date('soon'), options)),
  // It lasts for as many runs as would end the job or its step, if they counted.
  outage: { ...outage(BACKOFF_MS, RETRIES.failures.failures), repeats: true },
  'long-outage': longHold(outage('1d', 1)),
  pause: { happened: (run) => has(run, 'pausing') && !run.isLost },
  timeout: {
    async inHandler({ signal }, query) {
      await stay(() => signal.aborted, query)
      await pause(LEASE_MS / 2)
    },
    happened: (run) => wasAborted(run, 'RunTimeoutError') && !run.isLost,
  },
  hang: {
    isBeforeItem: () => true,
    inHandler: ({ log }) => stay(() => log.has('drained')),
    happened: (run) => wasAborted(run, 'RunTimeoutError'),
  },
  slow: {
    inHandler(_, query) {
      const end = now() + LEASE_MS * 1.5
      return stay(() => now() > end, query)
    },
    happened: (run) => has(run, 'survived') && !run.isLost,
  },
  cancel: cancelled(({ mill, trial }, job) =>
    mill.jobs.cancel(job, { force: trial.cancel === 'forced' }),
  ),
  'sql-cancel': cancelled(({ pool, member }, job) =>
    pool.query(`select ${member.schema}.cancel_job($1)`, [job]),
  ),
  retry: retried(({ mill }, job) => mill.jobs.retry(job, { force: true })),
  'bulk-retry': retried(({ mill, trial }) => mill.jobs.retry({ kind: trial.name, state: 'dead' })),
  'retry-from': {
    ...retried(retryFromStep),
    happened: (run, { jobs }) =>
      has(run, 'giving-up') && jobs.some((job) => countEntries(job, 'redriven') > 0),
  },
  restart: { happened: hasRestarted },
  'ended-session': {
    async inHandler({ mill: opening, emit }, query) {
      const mill = await opening
      emit({ what: 'tx-ending' })
      await query?.('select pg_terminate_backend(pg_backend_pid())').catch(() => undefined)
      // Under a budget, this needs the permit of the session that has ended.
      await mill.jobs.wait((await mill.enqueue(emptyTransaction, {})).id)
    },
    happened: (run) => has(run, 'survived') && run.entry?.outcome !== 'completed',
  },
  deadlock: {
    async inHandler({ mill: opening, trial, emit }, query) {
      const mill = await opening
      // The other job holds the lock, and needs the connection of this transaction.
      await mill.enqueue(emptyTransaction, { lock: trial.name })
      while (!(await mill.locks.list()).some(({ name }) => name === trial.name)) {
        await query?.('select pg_sleep(0.1)')
      }
      emit({ what: 'locking' })
      await mill.withLock(trial.name, { ttl: LEASE_MS }, () => undefined)
    },
    happened: (run) => has(run, 'locking'),
  },
  'worker-pause': {
    isBeforeItem: () => true,
    async inHandler({ worker }) {
      // As in a limiter, no stack trace leads from the call to the handler.
      await new Promise((resolve, reject) => {
        setImmediate(() => void worker.pause().then(() => resolve(undefined), reject))
      })
      worker.resume()
    },
    happened: (run) => has(run, 'survived'),
  },
  deploy: {
    fault: 'deploy',
    isBeforeItem: needsOnlyConnection,
    async inHandler(attempt, query) {
      if (attempt.trial.abort === 'at-stop') return obeySignal(attempt, query)
      // A short request, which the grace period lets finish.
      await untilShutdown(attempt, query)
      await pause(CLEANUP_MS)
      attempt.signal.throwIfAborted()
    },
    happened: (run, { trial }) =>
      !run.isLost &&
      (trial.abort === 'at-stop' ? wasAborted(run, 'ShutdownError') : has(run, 'survived')),
  },
  abandon: {
    fault: 'deploy',
    isBeforeItem: ({ transaction }) => transaction !== 'none',
    async inHandler(attempt) {
      await untilShutdown(attempt)
      await attempt.stopped
      attempt.emit({ what: 'abandoned' })
    },
    happened: (run) => has(run, 'abandoned') && !run.isLost,
  },
  kill,
  'always-kill': { ...kill, repeats: true },
  freeze: {
    fault: 'freeze',
    // An open transaction of the application's library keeps the lease.
    isBeforeItem: ({ transaction }) => transaction !== 'none',
    async inHandler(attempt) {
      await stay(() => wasHit(attempt))
      // Without a lock, the handler races the worker's discovery that the lease is lost.
      const { trial, signal } = attempt
      if (trial.lock !== 'none') await stay(() => signal.aborted)
    },
    happened: (run) => run.isLost && has(run, 'survived'),
  },
  disconnect: {
    fault: 'disconnect',
    isBeforeItem: needsOnlyConnection,
    inHandler: (attempt, query) => stay(() => wasHit(attempt), query),
    happened: (run) => run.wasHit,
  },
}

/** Claims must recover expired leases without a worker. */
export function needsWorker({ handler, event }: Combination): boolean {
  return handler !== 'claim' || EVENTS[event].fault === undefined
}

function rateLimited(create: (attempt: Attempt) => RateLimited): TrialEvent {
  return {
    inHandler(attempt) {
      attempt.emit({ what: 'limited', item: positionOf(attempt) })
      throw create(attempt)
    },
    happened: (run) => has(run, 'limited') && !run.isLost,
  }
}

/** Without a scope, a message holds only its own key, as in the event `429`. */
function longRateLimit(
  create: (options: { scope: 'group' | undefined }) => RateLimited,
): TrialEvent {
  return longHold(rateLimited(({ delivery }) => create({ scope: delivery && 'group' })))
}

/** Each of that many runs makes two requests, and the second one starts the hold. */
function outage(hold: Duration, runs: number): TrialEvent {
  return {
    async inHandler(attempt) {
      const caller = attempt.run ?? attempt.delivery
      if (caller === undefined || only(attempt.log.facts(), 'provider-down').length >= runs) return
      const provider = circuitBreaker({
        isDown: (thrown) => thrown instanceof ProviderError,
        timeout: '1m',
        threshold: 2,
        hold,
      })
      const request = (): Promise<Error> =>
        provider(caller, () => Promise.reject(new ProviderError('the response was lost'))).catch(
          (thrown: Error) => thrown,
        )
      const [first, second] = [await request(), await request()]
      const errors = [first.name, second.name]
      attempt.emit({ what: 'provider-down', item: positionOf(attempt), errors })
      throw second
    },
    happened: (run) => has(run, 'provider-down') && !run.isLost && !has(run, 'aborted'),
  }
}

/** The operator sees that the hold keeps a new job waiting, and ends it. */
function longHold(event: TrialEvent): TrialEvent {
  return {
    ...event,
    happened(run, history) {
      const [resumed] = only(history.facts, 'event-over')
      const ignored = history.runs.some(
        ({ key, start }) => key === 'held' && isBefore(start, resumed),
      )
      return event.happened(run, history) && has(history, 'held') && !ignored
    },
    async after({ mill, trial, log, call, calls }, job) {
      const record = await calls.retry(() => mill.jobs.get(job))
      // In a batch, a circuit breaker holds the whole queue.
      const holdsQueue = trial.event === 'long-outage' && trial.handler === 'batch'
      const group = holdsQueue ? undefined : record?.group
      // Workers learn of a queue's first limit within a second.
      await pause(1_200)
      if (group !== SUBJECT) await call('held')
      await pause(500)
      const holders = await calls.retry(async () =>
        group === undefined
          ? (await mill.queues.list())
              .filter(({ queue }) => queue === trial.name)
              .map(({ limits }) => limits)
          : await collect(mill.queues.groups(trial.name)),
      )
      if (holders.some((holder) => holder?.heldUntil)) log.emit({ what: 'held' })
      log.emit({ what: 'event-over' })
      await calls.retry(() => mill.queues.resume(trial.name, group === undefined ? {} : { group }))
      // At-most-once work has not waited for the hold.
      if (record?.state !== 'dead') await calls.once(() => mill.jobs.reschedule(job, { delay: 0 }))
    },
  }
}

function cancelled(cancel: (operator: Operator, job: string) => Promise<unknown>): TrialEvent {
  return {
    inHandler: obeySignal,
    async during(operator, job) {
      operator.log.emit({ what: 'cancelling', job })
      await operator.calls.retry(() => cancel(operator, job))
      operator.log.emit({ what: 'cancelled', job })
    },
    happened: (run, { trial }) =>
      wasAborted(run, trial.cancel === 'forced' ? 'LeaseLostError' : 'CancelledError'),
  }
}

function retried(retry: (operator: Operator, job: string) => Promise<unknown>): TrialEvent {
  return {
    inHandler(attempt) {
      attempt.emit({ what: 'giving-up', item: positionOf(attempt) })
      throw new GiveUp('the partner responded with 410')
    },
    async after(operator, job) {
      const record = await operator.calls.retry(() => operator.mill.jobs.get(job))
      if (record?.state !== 'dead') return
      if (record.hook !== undefined) await operator.untilEnded({ id: record.hook })
      await pause(BACKOFF_MS)
      operator.log.emit({ what: 'retrying', job })
      await operator.calls.once(() => retry(operator, job))
    },
    happened: (run, history) => has(run, 'giving-up') && has(history, 'retrying'),
  }
}

async function retryFromStep({ mill, trial }: Operator, job: string): Promise<unknown> {
  const steps = await collect(mill.jobs.steps(job))
  const step = steps.find(({ name }) => name.endsWith(` ${firstRepeatedItem(trial)}`))
  // On a slow machine, the job can die before that step. The trial is then repeated.
  return step && mill.jobs.retry(job, { from: step.name, force: true })
}

async function untilShutdown({ shutdown, emit }: Attempt, query?: Query): Promise<void> {
  let since = 0
  await stay(() => {
    if (!shutdown.aborted) since = now()
    return shutdown.aborted
  }, query)
  emit({ what: 'stopping', since })
}

async function obeySignal({ signal }: Attempt, query?: Query): Promise<void> {
  await stay(() => signal.aborted, query)
  await pause(CLEANUP_MS)
  signal.throwIfAborted()
}

/** Waits, and keeps a transaction from being ended as idle. */
async function stay(isOver: () => boolean, query?: Query): Promise<void> {
  for (let count = 1; !isOver(); count += 1) {
    await pause(50)
    if (count % 10 === 0) await query?.('select').catch(() => undefined)
  }
}

/** A fault hits many runs together, but a budget allows only one of them a transaction. */
function needsOnlyConnection({ connections, transaction }: Combination): boolean {
  return connections === '4' && transaction === 'worker'
}

function wasHit({ log, worker }: Attempt): boolean {
  return only(log.facts(), 'process-hit').some(({ target }) => target === worker.id)
}

/** Without the change that a rollback undoes. */
function positionOf({ state, trial }: Attempt): number {
  return Math.min(state.carry.item, eventItem(trial))
}
