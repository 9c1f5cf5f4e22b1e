import {
  sqlGroupsEnd,
  sqlGroupsStart,
  sqlHasGroup,
  sqlIsGroupOf,
  sqlQueueOf,
} from '../../core/stored-queue.ts'

// Parts of statements that read the queues and groups in `ready`. Their cost must not grow with the number of
// groups without a bound, since an application may have a group for each order.

/**
 * `known`: the queues that have pending jobs, and whether they have groups. It goes from name to name with one index
 * probe, and steps over the groups of a queue with one more. Needs `with recursive`.
 */
export const KNOWN_QUEUES: string = `names as (
  (select r.queue from millrace.ready r order by r.queue limit 1)
  union all
  select (
    select r.queue
    from millrace.ready r
    where r.queue >= case when ${sqlHasGroup('n.queue')} then ${sqlGroupsEnd(sqlQueueOf('n.queue'))} else n.queue || E'\\x01' end
    order by r.queue
    limit 1
  )
  from names n
  where n.queue is not null
),
known as materialized (
  select ${sqlQueueOf('queue')} as queue, bool_or(${sqlHasGroup('queue')}) as has_groups
  from names
  where queue is not null
  group by 1
)`

/**
 * A subquery for the first job of each priority of each group of a queue, in the order of the groups' names. It has at
 * most `limit` rows, and needs one index probe for each. With `due` it has only jobs that are due (`<=`) or not (`>`). The
 * server passes the others within the index.
 */
export const firstJobsOfGroups = (queue: string, limit: number, due?: '<=' | '>'): string => `(
      with recursive firsts as (
        select
          ${sqlGroupsStart(queue)} collate "C" as queue, 0::smallint as priority, null::timestamptz as due_at,
          null::text collate "C" as kind, null::timestamptz as expires_at
        union all
        select n.*
        from firsts f
        cross join lateral (
          select r.queue, r.priority, r.due_at, r.kind, r.expires_at
          from millrace.ready r
          where (r.queue, r.priority) > (f.queue, f.priority)
            and r.queue < ${sqlGroupsEnd(queue)}${
              due === undefined
                ? ''
                : `
            and r.due_at ${due} $now::text::timestamptz`
            }
          order by r.queue, r.priority, r.due_at, r.job_id
          limit 1
        ) n
      )
      select * from firsts where due_at is not null limit ${limit}
    )`

/** Whether a queue has a pending job with a group. */
export const hasGroups = (queue: string): string => `(
    select true from millrace.ready r where ${sqlIsGroupOf('r.queue', queue)} order by r.queue limit 1
  ) is true`

/** The stored names of the groups that are paused or on hold. */
export const STOPPED_GROUPS: string = `
    select queue from millrace.queues where paused_at is not null and ${sqlHasGroup('queue')}
    union all
    select queue from millrace.queue_limits where held_until > $now::text::timestamptz and ${sqlHasGroup('queue')}`
