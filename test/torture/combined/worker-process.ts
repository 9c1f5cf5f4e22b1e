import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { GiveUp, open, shutdownSignal } from 'millrace'
import type { JobHandle, Run } from 'millrace'
import { createAppPool } from '../chaos/app-tables.ts'
import type { ChaosWorkerSettings } from '../chaos/worker-process.ts'
import type { Application } from './attempt.ts'
import { EVENTS, PlannedError } from './events.ts'
import { handle } from './handler.ts'
import {
  BACKOFF_MS,
  BATCH_SIZE,
  child,
  emptyTransaction,
  GRACE_MS,
  hook,
  kindOf,
  LEASE_MS,
  outboxOf,
  WITHIN_MS,
} from './kinds.ts'
import type { Input, Trial, TrialKind } from './kinds.ts'
import { createSharedLog } from './log.ts'
import { consume } from './side-work.ts'

export interface TrialSettings {
  readonly trials: readonly Trial[]
  readonly sharedLog: string
}

const CONCURRENCY = 200

/** Runs the jobs of the trials until SIGTERM. */
async function work(settings: ChaosWorkerSettings & TrialSettings): Promise<void> {
  const { url, connections, trials } = settings
  const signal = shutdownSignal()
  const mill = await open(url, { connections, logger: false })
  const caps = trials.map(({ name, limit }) => [name, limit === 'cap-1' ? 1 : CONCURRENCY])
  const queues = { default: CONCURRENCY, ...Object.fromEntries(caps) }
  const worker = mill.worker({ concurrency: CONCURRENCY, queues, grace: GRACE_MS })
  const log = createSharedLog(settings.sharedLog, worker.id)
  const stop = new AbortController()
  const shared = { mill, worker, pool: createAppPool(url, 30), stopped: once(stop.signal, 'abort') }
  worker.handle(hook, () => undefined)
  worker.handle(emptyTransaction, ({ lock }, run) => {
    const commit = (): Promise<void> => run.transaction(() => Promise.resolve())
    return lock === undefined ? commit() : mill.withLock(lock, { ttl: LEASE_MS }, commit)
  })
  worker.handle(child, ({ fails }) => {
    if (fails) throw new GiveUp('out of stock')
  })
  for (const trial of trials) register({ ...shared, trial, log: log.of(trial.name) }, signal)
  // Claims must recover expired leases without a worker.
  if (!trials.every(({ handler, event }) => handler === 'claim' && EVENTS[event].fault)) {
    await worker.start()
  }
  process.send?.(worker.id)
  if (!signal.aborted) await once(signal, 'abort')
  await worker.stop()
  stop.abort()
  // Abandoned handlers continue, with a client that is still open.
  await pause(500)
  await mill.close()
}

function register(application: Application, signal: AbortSignal): void {
  const { trial, worker } = application
  async function handleRun(input: Input, run: Run<TrialKind>, batch?: { batch: string }) {
    const { id, number, signal } = run
    const work = { id, number, signal, input, run, state: run, ...batch }
    return (await handle(application, work)) === 'done' ? number : run.pause({ for: BACKOFF_MS })
  }
  if (trial.beside === 'stream') void consume(application, signal)
  switch (trial.handler) {
    case 'single':
      worker.handle(kindOf(trial), (input, run) => handleRun(input, run))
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
          return outcomes
        },
        {
          size: BATCH_SIZE,
          perGroup: trial.limit === 'group-1',
          // A batch that fills its limit must not wait, so a wait stalls the trial.
          within: trial.limit.endsWith('-1') ? '1m' : WITHIN_MS,
        },
      )
      break
    case 'outbox':
      worker.deliver(outboxOf(trial), (input, { id, number, signal }) => {
        const state = { carry: { item: 0, attempts: 0 } }
        return handle(application, { id, number, signal, input, state })
      })
      break
    case 'claim':
      void claimLoop(application, signal)
  }
}

async function claimLoop(application: Application, signal: AbortSignal): Promise<void> {
  const kinds = [kindOf(application.trial)]
  while (!signal.aborted && !application.log.has('erased')) {
    await application.log.waitFor('enqueued')
    // After a broken connection, the lease of a claimed job expires.
    const jobs = await application.mill.claim({ kinds, limit: 5 }).catch(() => [])
    for (const job of jobs) handleClaimed(application, job).catch(() => undefined)
    await pause(200)
  }
}

async function handleClaimed(application: Application, job: JobHandle<TrialKind>): Promise<void> {
  const lost = new AbortController()
  async function renew(): Promise<void> {
    if (!(await job.heartbeat().catch(() => true))) lost.abort()
  }
  const heartbeats = setInterval(() => void renew(), LEASE_MS / 4)
  const work = { id: job.id, number: job.run, input: job.input, signal: lost.signal, state: job }
  await handle(application, work)
    .finally(() => clearInterval(heartbeats))
    .then(
      (outcome) => (outcome === 'done' ? job.complete(job.run) : job.pause({ for: BACKOFF_MS })),
      (error: unknown) => (error instanceof GiveUp ? job.fail(error) : job.retry({ error })),
    )
}

// Exits with its parent. The IPC channel keeps it alive, so it disconnects at the end.
process.on('disconnect', () => process.exit())
if (!process.connected) process.exit()
await work(JSON.parse(process.argv[2] ?? ''))
process.disconnect()
