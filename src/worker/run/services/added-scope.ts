import {
  encodeOptions,
  sqlHasOption,
  storedFields,
  storedOption,
} from '../../../core/job-options.ts'
import { withRetries } from '../../../database/connections/with-retries.ts'
import { statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { hasAttempts, hasRecordedStep } from '../../../jobs/dedup/started-workflows.ts'
import { hasRerun } from '../../../jobs/define/dedup-options.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { WorkerEnv } from '../../part.ts'

// Calls without a scope can leave several refused jobs of one key. Once their kind has a scope, the first of them to start is
// the workflow of that key, and the others are treated as calls with that scope (ADR 44).

/** A copy without a key may still have the mark of its original. */
export function isUnscoped({ dedup_key: key, options }: ClaimedRow): boolean {
  return key !== null && storedOption(options, 'lacksScope') === true
}

/** Whether the job was enqueued without a scope, and its kind now has one that counts started workflows. */
export function hasGainedScope(row: ClaimedRow, kind: JobKind): boolean {
  if (row.dedup_key === null) return false
  return scopeOf(kind) !== null && isUnscoped(row)
}

/** Null: the kind lets a second workflow start. */
function scopeOf(kind: JobKind): YieldParams['scope'] | null {
  const mode = definitionOf(kind).dedup?.mode
  if (mode === undefined) return null
  if (hasRerun(mode)) return 'rerun'
  return mode.type === 'record' || mode.type === 'live' ? mode.type : null
}

// A replacing job that has only failed attempts does not count, because a newer one supersedes it.
const hasStarted = (job: string): string =>
  `(${hasRecordedStep(`${job}.id`)} or not ${sqlHasOption('isReplacing', job)} and ${hasAttempts(`${job}.id`)})`

// A key can have very many finished jobs.
const MAX_JOBS = 100

type YieldParams = {
  readonly id: string
  readonly run: number
  readonly worker: string
  readonly scope: 'record' | 'live' | 'rerun'
  readonly options: string | null
}

// Only changes the rules of the job. Its next claim applies them, so a crash after this statement does no harm.
export const yieldToStarted: Statement<YieldParams, { id: string }> = statement(
  'yield_to_started',
  `
with started as materialized (
  select o.id
  from millrace.jobs j
  cross join lateral (
    select o.id, o.options from millrace.jobs o
    where o.kind = j.kind and o.dedup_key between j.dedup_key and j.dedup_key and o.id <> j.id
    order by o.dedup_key desc, o.id desc
    limit ${MAX_JOBS}
  ) o
  left join lateral (select finished_at from millrace.finished where job_id = o.id order by job_id limit 1) f on true
  where j.id = $id::text and not ${hasStarted('j')} and ${hasStarted('o')}
    and case $scope::text
      when 'record' then true
      when 'live' then (f.finished_at < date_trunc('milliseconds', coalesce(j.input_at, j.created_at))) is not true
      else f.finished_at is null
    end
    and exists (select from millrace.leases where job_id = $id::text and run = $run::int4 and worker = $worker::text)
  limit 1
)
update millrace.jobs
set options = $options::text::json,
  overtaken_by = case when $scope::text = 'rerun' then overtaken_by else (select id from started) end
where id = $id::text and exists (select from started)
returning id`,
)

/** True: another workflow of the key goes first. The claim must be undone, and the next one supersedes or holds the job. */
export type YieldToStarted = (row: ClaimedRow, kind: JobKind) => Promise<boolean>

export function createScopeCheck({ worker, executor, clock }: WorkerEnv): YieldToStarted {
  return async ({ job_id: id, run, options: stored }, kind) => {
    const scope = scopeOf(kind)
    if (scope === null) return false
    const {
      lacksScope: _mark,
      isReplacing,
      isExclusive: _exclusive,
      ...rest
    } = storedFields(stored)
    const rules = scope === 'rerun' ? { isReplacing, isExclusive: true } : { isReplacing: true }
    const params = {
      id,
      run,
      worker,
      scope,
      options: encodeOptions({ ...rest, ...rules }),
    } as const
    const rows = await withRetries({ clock }, () =>
      executor.lane('carry').run(yieldToStarted, params),
    )
    return rows.length > 0
  }
}
