import { toArrayLiteral } from '../../core/array-literal.ts'
import { createBackgroundLoop } from '../../core/async/background-loop.ts'
import { instantText } from '../../core/time/instant-text.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { hintsOf } from '../../jobs/enqueue/enqueue-statements.ts'
import {
  KNOWN_WORKERS,
  LIVE_WORKERS,
  WORKER_ALIVE_TTL_MS,
} from '../../jobs/inspect/known-workers.ts'
import { isRefused, lastRefusalOf, refusalsOf } from '../../jobs/inspect/refused-jobs.ts'
import type { Part, WorkerEnv } from '../part.ts'

const MAX_FREED = 500
const MAX_RUNS_PER_DAY = 3
// Not at once: many workers are stopped right after their start.
const MIN_DELAY_MS = 1_000
const MAX_DELAY_MS = 600_000

type DeployParams = {
  readonly kinds: string
  readonly worker: string
  readonly started_at: string
  readonly alive_after: string
  readonly hint_until: string
}

// The order keeps the planner on the index.
export const kindsWithRefusals: Statement<{ kinds: string }, { kind: string }> = statement(
  'kinds_with_refusals',
  `
select k.kind
from unnest($kinds::text::text[]) k (kind)
where (select r.kind from millrace.ready r where r.kind >= k.kind and ${isRefused('r')} order by r.kind limit 1) = k.kind`,
)

// Only the oldest live worker of a kind looks at its jobs, so its start is that of the deploy. During a rolling deploy,
// an old worker can refuse a job after that. Such a job is due once the rollout has had ten minutes to end.
export const continueRefused: Statement<DeployParams, { freed: number }> = statement(
  'continue_refused',
  `
with refused as materialized (
  select r.tid
  from unnest($kinds::text::text[]) k (kind)
  cross join lateral (
    select r.ctid as tid, r.job_id from millrace.ready r where r.kind = k.kind and ${isRefused('r')} offset 0
  ) r
  cross join lateral ${lastRefusalOf('r.job_id')} e
  where not exists (
      select from ${LIVE_WORKERS} w
      where (w.kinds -> k.kind) is not null and w.started_at < $started_at::text::timestamptz
    )
    and e.is_repeatable and e.worker <> $worker::text
    and (
      e.at < $started_at::text::timestamptz
      or e.at < $now::text::timestamptz - interval '10 minutes'
        and e.worker in (select w.worker from ${KNOWN_WORKERS} w where w.started_at < $started_at::text::timestamptz)
    )
    and (
      select count(*) from ${refusalsOf('r.job_id')} d where d.at > $now::text::timestamptz - interval '24 hours'
    ) <= ${MAX_RUNS_PER_DAY}
  limit ${MAX_FREED}
),
due as materialized (
  select r.ctid as tid
  from millrace.ready r
  where r.ctid = any (array(select tid from refused))
  for update skip locked
),
changed as (
  update millrace.ready
  set due_at = $now::text::timestamptz
  where ctid = any (array(select tid from due))
  returning queue, due_at
),
${hintsOf('changed')}
select (select count(*) from changed)::int4 as freed
from hints`,
)

/** Makes the refused jobs due that a deploy may have corrected. Returns whether any were refused. */
export async function continueRefusedJobs(runner: Runner, params: DeployParams): Promise<boolean> {
  const found = await runner.run(kindsWithRefusals, { kinds: params.kinds })
  if (found.length === 0) return false
  const kinds = toArrayLiteral(found.map(({ kind }) => kind))
  for (;;) {
    const [row] = await runner.run(continueRefused, { ...params, kinds })
    if (row?.freed !== MAX_FREED) return true
  }
}

/** Continues the jobs that wait for corrected code, once this worker is part of a finished deploy (ADR 77). */
export interface RefusedJobs extends Part {
  /** Checks now. Never rejects. */
  sweep(): Promise<unknown>
}

export function createRefusedJobs(env: WorkerEnv, startedAt: string): RefusedJobs {
  const { clock, worker, setup, hintUntil } = env
  const lane = env.executor.lane('maintenance')
  const onFailure = env.warn('the search for refused jobs failed')
  const createdAt = clock.elapsed()

  /** Returns whether to check again soon. */
  async function sweep(): Promise<boolean> {
    try {
      return await continueRefusedJobs(lane, {
        kinds: toArrayLiteral([...setup.kinds.keys()]),
        worker,
        started_at: startedAt,
        alive_after: instantText(clock.now() - WORKER_ALIVE_TTL_MS),
        hint_until: hintUntil(),
      })
    } catch (error) {
      onFailure(error)
      return true
    }
  }

  const loop = createBackgroundLoop(clock, async () => {
    const ageMs = clock.elapsed() - createdAt
    if (ageMs < MIN_DELAY_MS) return MIN_DELAY_MS - ageMs
    // The old workers usually stop soon after this one has started.
    return (await sweep()) ? Math.min(MAX_DELAY_MS, MIN_DELAY_MS + ageMs / 4) : MAX_DELAY_MS
  })
  return { run: loop.run, stop: loop.stop, sweep }
}
