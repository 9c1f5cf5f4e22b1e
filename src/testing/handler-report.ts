import { decodeJson } from '../core/json.ts'
import type { JobKind } from '../jobs/define/kind.ts'
import type { NewJob } from '../jobs/enqueue/new-job.ts'
import { errorOf } from '../jobs/inspect/records.ts'
import type { Progress } from '../jobs/job.ts'
import type { JobUpdate } from '../worker/settle/settle-statements.ts'
import type { HandlerReport } from './reports.ts'
import { queueFields } from '../core/stored-queue.ts'

/** What a run would have written. */
export interface Written {
  readonly update: JobUpdate
  readonly followUps: readonly NewJob[]
  /** The carry from before the run, or of its last checkpoint. */
  readonly carry: string | null
  readonly progress: Progress | null
  readonly log: readonly string[]
}

export function reportOf<K extends JobKind>(written: Written, now: number): HandlerReport<K> {
  const { update, followUps, carry, progress, log } = written
  const dueAt = update.delay_ms === undefined ? update.due_ms : now + update.delay_ms
  return {
    // Only recovery has this outcome, never a run.
    outcome: update.outcome === 'stale-recovered' ? 'retried' : update.outcome,
    result: decodeJson(update.result ?? 'null'),
    error: errorOf(update.error ?? null),
    dueAt: dueAt === undefined ? null : new Date(Math.max(now, dueAt)),
    carry: update.restart === undefined ? decodeJson(update.carry ?? carry ?? 'null') : null,
    note: update.note ?? null,
    attachment: decodeJson(update.attachment ?? 'null'),
    progress,
    ...(log.length > 0 && { log }),
    ...(update.restart !== undefined && { restart: { input: decodeJson(update.restart.input) } }),
    enqueued: followUps.map(({ kind, payload, stamp }) => ({
      kind,
      input: decodeJson(payload),
      ...queueFields(stamp.queue),
      priority: stamp.priority,
      dueAt: new Date(Math.max(now + (stamp.delayMs ?? 0), stamp.at ?? now)),
    })),
  }
}
