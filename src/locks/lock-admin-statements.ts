import { HINTS_FIT } from '../database/notifier/notification-queue.ts'
import { decided } from '../journal/decisions.ts'
import type { DecisionParams } from '../journal/decisions.ts'
import { pruneOldRows, statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'

// If a lock outlives its run, the job is appended to `owner`. Every release of Millrace overwrites that column when it
// takes a lock, so the mark never passes to the next holder.
const JOB_MARK = `' after a run of job '`

// Takes the lock from its holder. The holder learns of it by the notification, or at its next
// renewal.
export const breakLock: Statement<
  DecisionParams & { name: string; token: number | null; announce: boolean },
  { name: string }
> = statement(
  'break_lock',
  `
with released as (
  update millrace.locks l
  set holder = null, expires_at = $now::text::timestamptz
  where l.name = $name::text
    and l.holder is not null
    and (l.token = $token::float8) is not false
    and (l.expires_at > $now::text::timestamptz) is true
  returning l.name, split_part(l.owner, ${JOB_MARK}, 1) as owner, l.token
),
${decided('release-lock', { name: 'released.name', change: `json_build_object('before', json_build_object('owner', owner, 'token', token))`, changed: 'released' })},
hints as (
  select count(pg_notify('{{channel}}', 'unlock ' || released.name)) as sent
  from released
  where $announce::boolean and ${HINTS_FIT}
)
select released.name
from released
where (select sent from hints) is not null`,
)

export const markOutlivedLock: Statement<
  { name: string; holder: string; owner: string; job: string },
  { name: string }
> = statement(
  'mark_outlived_lock',
  `
update millrace.locks
set owner = $owner::text || ${JOB_MARK} || $job::text
where name = $name::text and holder = $holder::text
returning name`,
)

export interface OutlivedLockRow {
  readonly name: string
  readonly owner: string
  readonly job: string
  readonly token: number
  readonly acquired_at: number
}

// Reads only locks that are held.
export const outlivedLocks: Statement<{ max_rows: number }, OutlivedLockRow> = statement(
  'outlived_locks',
  `
select
  name,
  split_part(owner, ${JOB_MARK}, 1) as owner,
  split_part(owner, ${JOB_MARK}, 2) as job,
  token::float8 as token,
  (extract(epoch from acquired_at) * 1000)::float8 as acquired_at
from millrace.locks
where expires_at > $now::text::timestamptz and holder is not null and strpos(owner, ${JOB_MARK}) > 0
order by expires_at
limit $max_rows::int`,
)

export interface ListedLockRow {
  readonly name: string
  readonly owner: string
  readonly token: number
  readonly acquired_at: number
  readonly expires_at: number
  readonly waiting: number
}

const HELD_LOCKS = `
select
  l.name,
  split_part(l.owner, ${JOB_MARK}, 1) as owner,
  l.token::float8 as token,
  (extract(epoch from l.acquired_at) * 1000)::float8 as acquired_at,
  (extract(epoch from l.expires_at) * 1000)::float8 as expires_at,
  (
    select count(*)::int4
    from millrace.lock_waiters w
    where w.name = l.name and (w.seen_at > $now::text::timestamptz - interval '5 seconds') is true
  ) as waiting
from millrace.locks l
where l.holder is not null
  and (l.expires_at > $now::text::timestamptz) is true`

export const listLocks: Statement<{ after: string; most: number }, ListedLockRow> = statement(
  'list_locks',
  `${HELD_LOCKS}
  and l.name > $after::text
order by l.name
limit $most::int`,
)

export const heldLock: Statement<{ name: string }, ListedLockRow> = statement(
  'held_lock',
  `${HELD_LOCKS}
  and l.name = $name::text`,
)

// Skips a row that is locked: a client is taking that lock again.
export const pruneLocks: Statement<{ most: number }, { pruned: number }> = statement(
  'prune_locks',
  pruneOldRows('millrace.locks', 'expires_at', '1 day'),
)

// Rows of clients that died while they waited, for locks that no client has taken since.
export const pruneLockWaiters: Statement<{ most: number }, { pruned: number }> = statement(
  'prune_lock_waiters',
  pruneOldRows('millrace.lock_waiters', 'seen_at', '1 day'),
)
