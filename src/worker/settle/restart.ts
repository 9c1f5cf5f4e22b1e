import { toArrayLiteral } from '../../core/array-literal.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { LOCK_NOT_AVAILABLE } from '../../database/drivers/errors/sqlstates.ts'
import { statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { clientError } from '../../errors.ts'
import { CHUNK_SIZE, idsText } from '../../jobs/change/bulk-chunks.ts'
import { statesOfJobs } from '../../jobs/change/bulk-statements.ts'
import { cancelJobs } from '../../jobs/change/cancel-statements.ts'
import type { CancelledRow } from '../../jobs/change/cancel-statements.ts'
import { isUnfulfilled, keepFormerChildren } from '../../jobs/workflow/former-children.ts'
import { forgetSignals } from '../../jobs/workflow/signal-statements.ts'
import type { Restart } from './settle-statements.ts'

export type RestartParams = {
  readonly id: string
  readonly run: number
  readonly input: string
  readonly unused: string
}

const CANCEL_PARAMS = { states: '{pending,running}', by: null, why: 'its parent has restarted' }

/**
 * Makes a job start over, and returns the children that this has cancelled. To be called in the transaction that has
 * settled its run: no other session can claim the job until that commits.
 */
export async function restart(
  runner: Runner,
  { id, run }: Pick<RestartParams, 'id' | 'run'>,
  { input, unused }: Restart,
): Promise<readonly CancelledRow[]> {
  const params = { id, run, input, unused: toArrayLiteral(unused) }
  const open = (await runner.run(restartJob, params)).map(({ child_id }) => child_id)
  const cancelled: CancelledRow[] = []
  for (let start = 0; start < open.length; start += CHUNK_SIZE)
    cancelled.push(...(await cancelChildren(runner, open.slice(start, start + CHUNK_SIZE))))
  return cancelled
}

/** Their links are gone, so no scan would find a child that is skipped here. */
async function cancelChildren(
  runner: Runner,
  ids: readonly string[],
): Promise<readonly CancelledRow[]> {
  const rows = await runner.run(cancelJobs, { ...CANCEL_PARAMS, ids: idsText(ids) })
  const done = new Set(rows.map(({ job_id }) => job_id))
  const others = await runner.run(statesOfJobs, { ids: idsText(ids.filter((id) => !done.has(id))) })
  const locked = others.find(({ state }) => state === 'pending' || state === 'running')
  if (locked === undefined) return rows
  throw clientError(`the child job ${locked.id} is locked, so its parent cannot restart yet.`, {
    sqlstate: LOCK_NOT_AVAILABLE,
    statement: cancelJobs.name,
    retryable: true,
  })
}

// By primary key: ctid would miss a signal that wake_jobs updates at the same moment.
const IS_USED = `job_id = $id::text and name = any (array(select distinct name from used))
    and id = any (array(select id from used))`

// Leaves one step without a name, whose generation gives all steps new keys. Like any step it prevents
// merges. A waitFor has also used up the earlier signals of its name, which its schema rejected. For a
// child, the step keeps the first input, by which a discarded call recognises it. Returns the open children.
export const restartJob: Statement<RestartParams, { child_id: string }> = statement(
  'restart_job',
  `
with forgotten as (
  delete from millrace.steps
  where job_id = $id::text and name > ''
  returning name, type, outcome, accepts, signal_id
),
marked as (
  insert into millrace.steps as s (job_id, name, type, outcome, started_at, start_order, run, is_starting, generation, value)
  values ($id::text, '', 'step', 'waiting', $now::text::timestamptz, 0, $run::int, false, $run::int, (
    select (select j.payload from millrace.jobs j where j.id = c.child_id) from millrace.children c where c.child_id = $id::text
  ))
  on conflict (job_id, name) do update set generation = excluded.generation, run = excluded.run, value = coalesce(s.value, excluded.value)
),
used as materialized (
  select g.name, g.id
  from forgotten s
  cross join lateral (
    select g.*
    from json_array_elements_text(s.accepts) n (name)
    cross join lateral (
      select name, id from millrace.signals
      where job_id = $id::text and name = n.name collate "C" and id = s.signal_id
      limit 1
    ) g
    union all
    (
      select name, id from millrace.signals
      where s.accepts is null and job_id = $id::text and name = s.name and not is_of_child
        and id <= coalesce(s.signal_id, 9223372036854775807)
      order by id
      limit case when s.signal_id is null then 1 end
    )
  ) g
  where s.type = 'signal' and s.outcome in ('completed', 'failed') and s.name <> all ($unused::text::text[])
),
${forgetSignals(IS_USED)},
pruned as (
  delete from millrace.signals
  where job_id = $id::text and prune_at < $now::text::timestamptz
),
uncarried as (
  delete from millrace.carries where job_id = $id::text
),
unmarked as (
  delete from millrace.follow_ups where job_id = $id::text
),
replaced as (
  update millrace.jobs set payload = $input::text::json where id = $id::text
),
unlinked as (
  delete from millrace.children
  where parent_id between $id::text and $id::text
  returning child_id, parent_id, name, position, outcome
),
${keepFormerChildren('unlinked', { isCaught: isUnfulfilled('unlinked') })}
select child_id from unlinked where outcome is null order by child_id`,
)
