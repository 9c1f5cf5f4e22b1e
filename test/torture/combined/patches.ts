import { z } from 'zod'
import type { Application, Attempt, Work } from './attempt.ts'
import { hasPatch } from './kinds.ts'
import { only } from './log.ts'

/**
 * Calls `run.patched` if this run's code has the patch. No trial can choose the worker that claims a
 * job, so around the event the handler itself acts as the old or the new release.
 */
export function requestPatch(
  { trial, log }: Application,
  { id, number, run }: Work,
): Promise<boolean> | undefined {
  if (trial.isOld || !hasPatch(trial)) return undefined
  const [exposed] = only(log.facts(), 'exposed')
  if (trial.steps === 'adds-patch' && exposed === undefined) return undefined
  const followsEvent = exposed?.job === id && exposed.run + 1 === number
  if (trial.steps === 'lacks-patch' && followsEvent) return undefined
  return run?.patched('change')
}

/** Logs the side of the patch that the run takes. With `checked`, the patch adds a step before all others. */
export async function applyPatch({ trial, run, patch, emit }: Attempt): Promise<void> {
  if (patch === undefined || run === undefined) return emit({ what: 'unpatched' })
  const value = await patch
  emit({ what: 'patched', value })
  if (!value || trial.steps !== 'checked') return
  const date = await run.step('date', () => new Date(5), { result: z.coerce.date() })
  if (date.getTime() !== 5) throw new Error(`a step returned ${date.toISOString()}`)
}
