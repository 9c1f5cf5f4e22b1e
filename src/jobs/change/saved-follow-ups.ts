import type { Candidate } from '../../core/contracts/job-search.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { filterParams, searchOf, statesOf } from '../inspect/list/filter.ts'
import type { JobFilter } from '../inspect/list/list-options.ts'
import { NAMES_MATCH } from '../inspect/list/match-statements.ts'
import type { FilterParams } from '../inspect/list/match-statements.ts'

type RowKey = { readonly job_id: string; readonly run: number; readonly first_call: number }
type SavedRow = RowKey & { readonly matches: string | null }
type CallFilter = Pick<FilterParams, 'kinds' | 'queues' | 'groups' | 'dedup_key' | 'text' | 'input'>

const PAGE_SIZE = 200

const hasData = (
  json: string,
): string => `(($text::text is null or strpos(${json}::text, $text::text) > 0)
    and ($input::text is null or millrace.payload_contains(${json}::json, (select $input::text::jsonb))))`

// Reads the page after a key. `matches` is JSON: an array of `Candidate`, or null. For the format of `calls`, see
// `saved-calls.ts`. Earlier releases have left the rows of deleted jobs behind.
export const matchingFollowUps: Statement<RowKey & CallFilter, SavedRow> = statement(
  'matching_follow_ups',
  `
select f.job_id, f.run, f.first_call, (
  select json_agg(json_build_object('kind', c.kind, 'dedupKey', c.keyed ->> 'key', 'input', c.payload))::text
  from json_array_elements(millrace.readable(f.calls) -> 'calls') e
  cross join lateral json_to_record(e -> 'job') as c(kind text, payload text, keyed json, stamp json)
  cross join lateral (select c.kind, c.stamp ->> 'queue' as queue) s
  where ${NAMES_MATCH}
    and ($dedup_key::text is null or c.keyed ->> 'key' = $dedup_key::text)
    and ${hasData('c.payload')}
    and (select true from millrace.jobs j where j.id = f.job_id limit 1)
) as matches
from millrace.follow_ups f
where (f.job_id, f.run, f.first_call) > ($job_id::text, $run::int, $first_call::int)
order by f.job_id, f.run, f.first_call
limit ${PAGE_SIZE}`,
)

// Reads the page after an id. A job whose input matches too is left to the filter itself.
export const matchingCarries: Statement<
  { readonly job_id: string } & CallFilter,
  { readonly job_id: string; readonly is_match: boolean }
> = statement(
  'matching_carries',
  `
select c.job_id, (${hasData('c.carry')} and (
  select ${NAMES_MATCH}
    and ($dedup_key::text is null or s.dedup_key = $dedup_key::text)
    and ${hasData('s.payload')} is not true
  from millrace.jobs s where s.id = c.job_id limit 1
)) is true as is_match
from millrace.carries c
where c.job_id > $job_id::text
order by c.job_id
limit ${PAGE_SIZE}`,
)

/** Finds the jobs whose carry has the data that the filter selects in inputs. */
export async function findCarryHolders(
  runner: Runner,
  filter: JobFilter,
  signal: AbortSignal | undefined,
): Promise<readonly string[]> {
  const holders: string[] = []
  const { kinds, queues, groups, dedup_key, text, input } = filterParams(filter)
  // A search must not reveal what `redact` hides, and it can judge only inputs.
  if ((text ?? input) === null || searchOf(filter) !== undefined || !canMatchNewJob(filter))
    return holders
  const params = { kinds, queues, groups, dedup_key, text, input }
  for (let after = ''; ;) {
    signal?.throwIfAborted()
    const rows = await runner.run(matchingCarries, { ...params, job_id: after })
    for (const { job_id, is_match } of rows) if (is_match) holders.push(job_id)
    const last = rows[PAGE_SIZE - 1]
    if (last === undefined) return holders
    after = last.job_id
  }
}

/** Finds the jobs that have saved a call of `run.enqueue` with the data that the filter selects. */
export async function findFollowUpHolders(
  runner: Runner,
  filter: JobFilter,
  signal: AbortSignal | undefined,
): Promise<ReadonlySet<string>> {
  const holders = new Set<string>()
  const { kinds, queues, groups, dedup_key, text, input } = filterParams(filter)
  const accepts = searchOf(filter)?.accepts
  const selectsData = (accepts ?? groups ?? dedup_key ?? text ?? input) !== null
  if (!selectsData || !canMatchNewJob(filter)) return holders
  const params = { kinds, queues, groups, dedup_key, text, input }
  let after: RowKey | undefined = { job_id: '', run: 0, first_call: 0 }
  while (after !== undefined) {
    signal?.throwIfAborted()
    const { job_id, run, first_call } = after
    const rows: readonly SavedRow[] = await runner.run(matchingFollowUps, {
      ...params,
      job_id,
      run,
      first_call,
    })
    for (const row of rows) {
      const calls: readonly Candidate[] = JSON.parse(row.matches ?? '[]')
      if (calls.some((call) => accepts?.(call) ?? true)) holders.add(row.job_id)
    }
    after = rows[PAGE_SIZE - 1]
  }
  return holders
}

function canMatchNewJob(filter: JobFilter): boolean {
  const { id, parent, schedule, finishedAfter, finishedBefore, failedAfter } = filter
  return (
    (id ?? parent ?? schedule ?? finishedAfter ?? finishedBefore ?? failedAfter) === undefined &&
    statesOf(filter).includes('pending')
  )
}
