import { afterRealTime } from '../../core/time/clock.ts'
import { InvalidOptionError, describeValue } from '../../errors.ts'
import { hasMark } from './at-most-once.ts'
import { SKIP_DELAY_MS } from './outcome-queue.ts'
import { MAX_JOURNAL_ENTRIES, skippedPatch } from './patches.ts'
import type { Recorder, Step } from './recorder.ts'
import { isForgotten } from './step-log.ts'
import type { ReadStepRow } from './step-statements.ts'

// A handler that lacks a patch of its job is older than the patch, or has removed it. Only the latter keeps its steps.

// Longer than the queue holds an outcome behind a skipped one.
const REPLAY_DELAY_MS = 2 * SKIP_DELAY_MS

/** By error: the missing patch, and the number of runs since the job last recorded a step. */
export const missingPatchErrors: WeakMap<object, { patch: string; runs: number }> = new WeakMap()

/** Rejects if a step of an unknown patch may have replaced this at-most-once step. */
export async function assertNotReplaced(recorder: Recorder, step: Step): Promise<void> {
  const { log, queue } = recorder
  if (hasMark(log.findStarted(step)) || skippedPatch(log, isRecord) === undefined) return
  const isSkippedByCarry = await createCarryCheck(recorder)
  // Another branch may still request the records, for as long as the replay advances.
  for (let delivered = -1; ;) {
    const patch = skippedPatch(log, (row) => isRecord(row) && !isSkippedByCarry(row))
    if (patch === undefined) return
    if (delivered === queue.delivered) {
      const rule = `the step ${describeValue(step.name)} is not started, because the job has recorded other steps after the patch ${describeValue(patch)}, which this handler lacks. Keep this option: a worker with the patch can continue the job. If you have removed the patch, restore its call of run.patched().`
      const error = new InvalidOptionError('atMostOnce', true, rule)
      missingPatchErrors.set(error, { patch, runs: Math.max(1, recorder.host.run - log.lastRun) })
      throw error
    }
    delivered = queue.delivered
    await new Promise<void>((resolve) => void afterRealTime(REPLAY_DELAY_MS, resolve))
    recorder.throwIfStopped()
  }
}

/** A saved carry can make current code skip the steps before a pause, and those before a step that it requests. */
async function createCarryCheck({ host, log }: Recorder): Promise<(row: ReadStepRow) => boolean> {
  if (!host.usesSavedCarry()) return () => false
  const entries = await host.services.history(host.id, MAX_JOURNAL_ENTRIES)
  const pausedRun = Math.max(...entries.map((each) => (each.outcome === 'paused' ? each.run : 0)))
  const requested = log.rows.filter(({ name }) => log.hasUsed(name))
  const resumedAt = Math.max(...requested.map((row) => row.start_order))
  return (row) => row.start_order < resumedAt || (row.outcome !== 'waiting' && row.run <= pausedRun)
}

function isRecord(row: ReadStepRow): boolean {
  return !isForgotten(row) || hasMark(row)
}
