import type { Reason } from './reason.ts'

const readyRow = (id: string): readonly string[] => [
  `r.job_id = any (array[${id}])`,
  `r.job_id between ${id} and ${id}`,
]

const FIRE_GUARD = [
  's.revision = x.revision',
  '(x.is_manual or (s.next_fire_at = x.expected and s.paused_at is null))',
  's.paused_at is null',
]

const PARENT_OUTCOME = [
  "( p.state is null or (s.outcome = 'failed' and p.reason = 'gave-up' and millrace.readable(p.error) ->> 'failedSteps' = '[]') or coalesce(s.is_handled, ( select bool_or(n.start_order > s.start_order and n.started_at >= s.finished_at) from millrace.steps n where n.job_id = s.job_id )) )",
  "p.reason = 'gave-up'",
]

export const SCHEDULES_AND_RETENTION: readonly Reason[] = [
  {
    reason: 'The two conditions of `readyRow` mean the same. Only the planner needs both.',
    conditions: {
      expire_jobs: readyRow('wanted.id'),
      fire_schedules: [...readyRow('s.last_job_id'), ...readyRow('e.id')],
    },
  },
  {
    reason:
      'The lock and the update have the same guard, and either is enough. `fire-races.test.ts` tests the pair.',
    conditions: { fire_schedules: FIRE_GUARD.flatMap((guard) => [guard, `${guard} #2`]) },
  },
  {
    reason: 'The adjacent condition implies it. It only guides the planner.',
    conditions: {
      fire_schedules: ['s.schedule = any (array(select schedule from due))'],
      prune_jobs: ['parent_id between (select min_id from ids) and (select max_id from ids)'],
      write_schedule_jobs: ['s.schedule = any (array(select jsonb_object_keys(updates) from x))'],
    },
  },
  {
    reason: 'It only skips the lookups for each job if no child is open.',
    conditions: { prune_jobs: ['o.outcome is null'] },
  },
  {
    reason:
      'A row with a null is in `deleted`. That list is then not empty, so `not in` excludes the row.',
    conditions: { prune_jobs: ['needed_by is not null'] },
  },
  {
    reason: 'Retention selects no parent with an open link. Other statements share this fragment.',
    conditions: { prune_jobs: ['num_nulls(outcome) = 0'] },
  },
  {
    reason:
      'The delete runs first, and `for update` skips a row that its own statement has deleted.',
    conditions: { prune_jobs: ['c.child_id not in (select job_id from deleted)'] },
  },
  {
    reason:
      'These statements select only parents without a record, so `p.state` is null. Other statements share this fragment.',
    conditions: { prune_leftovers: PARENT_OUTCOME, remove_links: PARENT_OUTCOME },
  },
]
