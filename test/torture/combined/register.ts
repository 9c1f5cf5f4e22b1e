import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { GiveUp, InvalidOptionError } from 'millrace'
import type { JobHandle, Run } from 'millrace'
import { logFailure } from './attempt.ts'
import type { Application, RunningApplication } from './attempt.ts'
import { PlannedError } from './events.ts'
import { handle } from './handler.ts'
import {
  BACKOFF_MS,
  BATCH_SIZE,
  kindOf,
  LEASE_MS,
  outboxOf,
  SUBJECT,
  timeoutOf,
  WITHIN_MS,
} from './kinds.ts'
import type { Input, TrialKind } from './kinds.ts'

/** Connects the handler to the trial's kind. The shutdown ends a loop of claims. */
export function register(shared: Application, shutdown: AbortSignal): void {
  const application = { ...shared, shutdown }
  const { trial, worker } = application
  async function handleRun(input: Input, run: Run<TrialKind>, batch?: { batch: string }) {
    const { id, number, signal } = run
    const work = { id, number, signal, input, run, state: run, options: run, ...batch }
    const outcome = await handle(application, work)
    if (outcome === 'done') return number
    return outcome === 'restart' ? run.restart(input) : run.pause({ for: BACKOFF_MS })
  }
  const timeout = trial.timeout === 'handler' ? timeoutOf(trial, SUBJECT) : undefined
  // In these events, the transaction waits for another job, so that job must commit by itself.
  const enqueuesOutside = trial.event === 'deadlock' || trial.event === 'ended-session'
  const allow = enqueuesOutside ? (['enqueue-outside-transaction'] as const) : undefined
  const options = { timeout, allow }
  switch (trial.handler) {
    case 'single':
      worker.handle(kindOf(trial), (input, run) => handleRun(input, run), options)
      break
    case 'batch':
      worker.handleMany(
        kindOf(trial),
        async (jobs) => {
          const batch = { batch: randomUUID() }
          const all = jobs.map(({ input, run }) => handleRun(input, run, batch))
          const outcomes = await Promise.allSettled(all)
          const bad = outcomes.find((outcome) => outcome.status === 'rejected')?.reason
          if (trial.event === 'always-error' && bad instanceof PlannedError) throw bad
          if (trial.refusal === 'client' && bad instanceof InvalidOptionError) throw bad
          return outcomes
        },
        {
          ...options,
          size: BATCH_SIZE,
          perGroup: trial.limit === 'group-1',
          // A batch that fills its limit must not wait, so a wait stalls the trial.
          within: trial.limit.endsWith('-1') && !trial.isOld ? '1m' : WITHIN_MS,
        },
      )
      break
    case 'outbox':
      worker.deliver(outboxOf(trial), (input, delivery) => {
        const { id, number, signal } = delivery
        const state = { carry: { item: 0, attempts: 0 } }
        return handle(application, {
          id,
          number,
          signal,
          input,
          state,
          delivery,
          options: delivery,
        })
      })
      break
    case 'claim':
      void claimLoop(application)
  }
}

async function claimLoop(application: RunningApplication): Promise<void> {
  const kinds = [kindOf(application.trial)]
  const mill = await application.mill
  // The first claim publishes the kind.
  while (!application.shutdown.aborted && !application.log.has('erased')) {
    // After a broken connection, the lease of a claimed job expires.
    const jobs = await mill.claim({ kinds, limit: 5 }).catch((error: unknown) => {
      logFailure(application, 'claim', error)
      return []
    })
    for (const job of jobs) handleClaimed(application, job).catch(() => undefined)
    await pause(200)
    await application.log.waitFor('enqueued')
  }
}

async function handleClaimed(
  application: RunningApplication,
  job: JobHandle<TrialKind>,
): Promise<void> {
  const lost = new AbortController()
  async function renew(): Promise<void> {
    if (!(await job.heartbeat().catch(() => true))) lost.abort()
  }
  const heartbeats = setInterval(() => void renew(), LEASE_MS / 4)
  const work = {
    id: job.id,
    number: job.run,
    input: job.input,
    signal: lost.signal,
    state: job,
    options: job,
  }
  await handle(application, work)
    .finally(() => clearInterval(heartbeats))
    .then(
      (outcome) => (outcome === 'done' ? job.complete(job.run) : job.pause({ for: BACKOFF_MS })),
      (error: unknown) => (error instanceof GiveUp ? job.fail(error) : job.retry({ error })),
    )
}
