import { once } from 'node:events'
import type { Worker } from 'millrace'
import {
  beforeChange,
  computedOptions,
  isUntyped,
  kindOf,
  LEASE_MS,
  outboxOf,
  queueOf,
  SUBJECT,
} from './kinds.ts'
import { now } from './log.ts'
import type { Operator } from './operator.ts'
import { register } from './register.ts'

const RUN_ENDS = ['failing', 'limited', 'pausing', 'waiting'] as const

/**
 * The release before a trial's `change`, which runs before the wave's workers start. It publishes
 * its kind and leaves unfinished jobs. Returns the id of the first.
 */
export async function runOldRelease(operator: Operator): Promise<string> {
  const { trial, mill, log } = operator
  const worker = await startOldWorker(operator)
  // On a slow machine, `start` gives up waiting for this.
  await operator.until(async () => (await mill.kinds.get(trial.name)) !== null)
  // Such a run leaves its job waiting for a retry, paused or suspended.
  const runsOnce =
    trial.firstRun !== 'none' || (trial.workflow.includes('child') && trial.hit === 'last')
  if (!runsOnce) await worker.stop()
  const job = await operator.call(SUBJECT)
  if (runsOnce) {
    // On a slow machine, the lease can expire before the handler starts, which leaves no fact.
    const lostAt = now() + LEASE_MS * 2
    await operator.until(
      () =>
        RUN_ENDS.some(log.has) ||
        ((log.has('aborted') || now() > lostAt) && operator.hasEnded(job)),
      20,
    )
    await worker.stop()
  }
  await operator.callTwice('early')
  // Otherwise the new workers would run these jobs with their old options, as they may.
  if (trial.change !== 'adds-queue') await mill.queues.pause(trial.name)
  return job
}

/** Also used after the deploy, for a stray worker that restarts. */
export async function startOldWorker(operator: Operator): Promise<Worker> {
  const { mill, signal } = operator
  const trial = beforeChange(operator.trial)
  const queues = { [queueOf(trial)]: trial.limit === 'cap-1' ? 1 : 10 }
  const worker = mill.worker({ queues, concurrency: 10, abort: 'after-grace', grace: '1m' })
  register({ ...operator, trial, worker, stopped: once(signal, 'abort') }, signal)
  await worker.start()
  return worker
}

export async function applyChange({ trial, mill }: Operator): Promise<void> {
  const kind = trial.handler === 'outbox' ? outboxOf(trial) : kindOf(trial)
  const { group, cost } = computedOptions(trial, { key: SUBJECT, revisions: [1] })
  // The name selects the stored declaration, which cannot compute options.
  await mill.jobs.applyOptions(
    isUntyped(trial) && (group ?? cost) === undefined ? trial.name : kind,
  )
  if (trial.change !== 'adds-queue') await mill.queues.resume(trial.name)
}
