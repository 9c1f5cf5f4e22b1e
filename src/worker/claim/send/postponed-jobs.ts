import { wait } from '../../../core/async/wait.ts'
import { instantText } from '../../../core/time/instant-text.ts'
import { PENDING_COMMIT_DELAY_MS } from '../../../database/citus/barrier.ts'
import { isReadyRowOf, statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { hintsOf } from '../../../jobs/enqueue/enqueue-statements.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { Shared } from '../../worker-context.ts'

/** How far ahead a job with a pending commit is due. If its worker dies, another claim checks it then. */
export const POSTPONE_MS = 10_000

/** Takes jobs that were returned to `ready`, due at `until`. */
export type WatchPostponed = (jobs: readonly ClaimedRow[], until: number) => void

interface Postponed {
  readonly dueAt: number
  until: number
}

/**
 * Keeps postponing jobs while their commits are pending, and then restores their due times. If claims checked them
 * instead, each check would spend rate tokens that other jobs need, and the jobs would lose their positions.
 */
export function watchPostponed({
  executor,
  hintUntil,
}: Shared<'executor' | 'hintUntil'>): WatchPostponed {
  const { barrier, clock } = executor
  const postponed = new Map<string, Postponed>()
  let isRunning = false

  async function check(): Promise<void> {
    const lane = executor.lane('claim')
    const jobs = [...postponed]
    const pending = await barrier.pending(lane, [...postponed.keys()], { mayReconnect: true })
    const now = clock.now()
    const changes = jobs.flatMap(([id, job]) => {
      if (pending.has(id) && job.until > now + POSTPONE_MS / 2) return []
      const expected = instantText(job.until)
      job.until = pending.has(id) ? now + POSTPONE_MS : job.dueAt
      if (!pending.has(id)) postponed.delete(id)
      return { id, expected, due_at: instantText(job.until) }
    })
    if (changes.length > 0)
      await lane.run(movePostponed, { changes: JSON.stringify(changes), hint_until: hintUntil() })
  }

  async function run(): Promise<void> {
    isRunning = true
    while (postponed.size > 0) {
      await wait(clock, PENDING_COMMIT_DELAY_MS)
      // The client is closed or disconnected. The jobs become due by themselves.
      await check().catch(() => postponed.clear())
    }
    isRunning = false
  }

  return (jobs, until) => {
    for (const { job_id: id, due_at: dueAt } of jobs) postponed.set(id, { dueAt, until })
    if (!isRunning) void run()
  }
}

// A job with another due time was rescheduled, merged into or claimed meanwhile, and is left alone.
export const movePostponed: Statement<{ changes: string; hint_until: string }, { sent: number }> =
  statement(
    'move_postponed',
    `
with locked as materialized (
  select r.tid, r.job_id, x.due_at
  from json_to_recordset($changes::text::json) as x(id text, expected timestamptz, due_at timestamptz)
  cross join lateral (
    select ctid as tid, job_id from millrace.ready where ${isReadyRowOf('array[x.id]')} and (due_at = x.expected) is true for update skip locked
  ) r
),
changed as (
  update millrace.ready r
  set due_at = ((select jsonb_object_agg(job_id, due_at) from locked) ->> r.job_id)::timestamptz
  where r.ctid = any (array(select tid from locked))
  returning r.queue, r.due_at
),
${hintsOf('changed')}
select sent::int4 from hints`,
  )
