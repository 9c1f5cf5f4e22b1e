import type { JobEventName, JobEvents } from '../../core/contracts/job-events.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { JobUpdate, SettledRow } from './settle-statements.ts'

/** Emits an event for each run that started. */
export function emitStarted(
  events: JobEvents,
  rows: readonly ClaimedRow[],
  { worker, now }: { readonly worker: string; readonly now: number },
): void {
  for (const { job_id: id, kind, queue, run, due_at: dueAt } of rows) {
    events.emit('started', { id, kind, queue, run, worker, waitedMs: now - dueAt })
  }
}

/** Emits what became of runs. To be called after the commit. */
export function emitSettled(events: JobEvents | undefined, rows: readonly SettledEventRow[]): void {
  if (events === undefined) return
  for (const row of rows) {
    // A job that is returned unstarted had no `started` event either.
    const hadRun = row.ranMs !== undefined || row.update?.unstarted_claim === undefined
    if (hadRun) events.emit(EVENTS[row.outcome], row)
    else if (row.outcome === 'cancelled') {
      // Without a worker, because the event is not about a run.
      events.emit('cancelled', { id: row.id, kind: row.kind, queue: row.queue, run: row.run - 1 })
    }
  }
}

/** Emits the jobs that runs enqueued. They exist only if the run ended as its settlement says. */
export function emitFollowUps(
  events: JobEvents | undefined,
  settlements: readonly SettlementWithJobs[],
  rows: readonly SettledRow[],
): void {
  const withFollowUps = settlements.filter(({ followUps = [] }) => followUps.length > 0)
  if (events === undefined || withFollowUps.length === 0) return
  const applied = new Set(rows.map(({ id, outcome }) => `${outcome} ${id}`))
  for (const { id: jobId, outcome, followUps = [] } of withFollowUps) {
    if (!applied.has(`${outcome} ${jobId}`)) continue
    for (const { id, kind, stamp } of followUps) {
      events.emit('created', { id, kind, queue: stamp.queue })
    }
  }
}

/** A settled run. With its update, if this client wrote it. */
export interface SettledEventRow extends SettledRow {
  readonly update?: JobUpdate | undefined
  readonly ranMs?: number | undefined
  readonly isLost?: boolean | undefined
}

interface SettlementWithJobs {
  readonly id: string
  readonly outcome: string
  readonly followUps?: readonly NewJob[] | undefined
}

const EVENTS: Readonly<Record<SettledRow['outcome'], JobEventName>> = {
  completed: 'completed',
  paused: 'paused',
  retried: 'retried',
  released: 'released',
  dead: 'dead',
  cancelled: 'cancelled',
  'stale-recovered': 'recovered',
}
