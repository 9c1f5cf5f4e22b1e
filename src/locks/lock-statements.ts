import { HINTS_FIT } from '../database/notifier/notification-queue.ts'
import { statement } from '../database/statement.ts'
import type { Statement } from '../database/statement.ts'

/**
 * The result of one attempt: the token and the expiry time if the lock was taken; otherwise until
 * when it is held, and how many wait before this holder.
 */
export interface TakeRow {
  readonly token: number | null
  readonly expires_at: number | null
  readonly held_until: number | null
  readonly ahead: number
}

export type TakeParams = {
  readonly name: string
  readonly holder: string
  readonly owner: string
  readonly ttl_ms: number
  /** Locks that expired before this time have expired by the clock of every client. */
  readonly lapsed_before: string
  /** When the clock last jumped; `-infinity` if it never did. */
  readonly doubted_at: string
  /** The waiters of this client whose rows are to be written, as an array. Empty for `tryLock`. */
  readonly waiting: string
}

// Takes a lock, or says why not. Two clients never get the same one: the conflict locks the row,
// and PostgreSQL then checks the condition on its newest version, not on the snapshot.
//
// - `where not exists` reads the snapshot. If the lock is held there, the statement does not try to
//   take it, so waiters do not queue for the row lock.
// - `line` counts the waiters before this one. It provides fairness, not safety. With n before it,
//   a waiter may take the lock n half seconds after it became free, so a dead waiter delays the
//   others by no more than that.
// - If the same holder retries, because the response was lost, it gets the lock that it has.
// - `joined` writes waiters in the order of their ids, to avoid deadlocks.
// - `deleted` removes the new holder's row, and the dead waiters before it. It does not read the line
//   behind it. It leaves out the rows of `joined`, because one statement must not write a row twice.
export const takeLock: Statement<TakeParams, TakeRow> = statement(
  'take_lock',
  `
with line as materialized (
  select count(*)::int4 as ahead
  from (
    select 1 as one
    from millrace.lock_waiters w
    where w.name = $name::text
      and w.holder < $holder::text
      and (w.seen_at > $now::text::timestamptz - interval '5 seconds') is true
    limit 100
  ) w
),
taken as (
  insert into millrace.locks as l (name, holder, owner, token, acquired_at, expires_at, ttl_ms)
  select
    $name::text,
    $holder::text,
    $owner::text,
    (extract(epoch from $now::text::timestamptz) * 1000000)::int8,
    $now::text::timestamptz,
    $now::text::timestamptz + $ttl_ms::float8 * interval '1 millisecond',
    $ttl_ms::float8
  where not exists (
    select 1
    from millrace.locks h
    where h.name = $name::text
      and h.holder <> $holder::text
      and (h.expires_at > $now::text::timestamptz) is true
  )
  on conflict (name) do update set
    holder = excluded.holder,
    owner = excluded.owner,
    token = case
      when l.holder = excluded.holder and l.expires_at > $now::text::timestamptz then l.token
      else greatest(l.token + 1, excluded.token)
    end,
    acquired_at = case
      when l.holder = excluded.holder and l.expires_at > $now::text::timestamptz then l.acquired_at
      else excluded.acquired_at
    end,
    expires_at = greatest(l.expires_at, excluded.expires_at),
    ttl_ms = excluded.ttl_ms
  where (l.holder = excluded.holder and l.expires_at > $now::text::timestamptz)
    or (
      (
        l.holder is null
        or (
          l.expires_at <= $lapsed_before::text::timestamptz
          and $doubted_at::text::timestamptz + least(l.ttl_ms / 3, 30000) * interval '1 millisecond' <= $now::text::timestamptz
        )
      )
      and (
        (select ahead from line) = 0
        or l.expires_at + least((select ahead from line), 8) * interval '500 milliseconds' <= $now::text::timestamptz
      )
    )
  returning token, expires_at
),
joined as (
  insert into millrace.lock_waiters (name, holder, seen_at)
  select $name::text, x.holder, $now::text::timestamptz
  from (select unnest($waiting::text::text[]) as holder) x
  where x.holder <> $holder::text or not exists (select 1 from taken)
  order by x.holder
  on conflict (name, holder) do update set seen_at = excluded.seen_at
),
deleted as (
  delete from millrace.lock_waiters w
  where w.name = $name::text
    and w.holder <= $holder::text
    and exists (select 1 from taken)
    and (
      w.holder = $holder::text
      or (
        (w.seen_at <= $now::text::timestamptz - interval '5 seconds') is true
        and w.holder <> all ($waiting::text::text[])
      )
    )
)
select
  (select token::float8 from taken) as token,
  (select (extract(epoch from expires_at) * 1000)::float8 from taken) as expires_at,
  (select (extract(epoch from l.expires_at) * 1000)::float8 from millrace.locks l where l.name = $name::text) as held_until,
  line.ahead
from line`,
)

/** Removes waiters that gave up, so that they do not delay the others. */
export const leaveLock: Statement<{ name: string; holders: string }, { holder: string }> =
  statement(
    'leave_lock',
    `
delete from millrace.lock_waiters w
where w.name = $name::text
  and w.holder = any ($holders::text::text[])
returning w.holder`,
  )

export interface HeldLockRow {
  readonly name: string
  readonly holder: string
  readonly expires_at: number
}

const HANDLES = `
x as materialized (
  select * from json_to_recordset($locks::text::json) as x(name text, holder text, ttl_ms float8)
)`

// Times are compared with `… is true`, so that the planner does not choose an index on a time. In a
// new table such an index seems as cheap as the primary key; once it has dead entries, a scan reads
// them all.

// A lock that has expired is not renewed, even if no client has taken it. A locked row is skipped,
// so that it does not keep the other locks from being renewed; the client tries it again within a
// second.
export const renewLocks: Statement<{ locks: string }, HeldLockRow> = statement(
  'renew_locks',
  `
with ${HANDLES},
held as materialized (
  select l.name
  from millrace.locks l
  where l.name = any (array(select name from x))
    and ((l.name, l.holder) in (select name, holder from x)) is true
    and (l.expires_at > $now::text::timestamptz) is true
  order by l.name
  for no key update skip locked
)
update millrace.locks l
set
  expires_at = greatest(
    l.expires_at,
    $now::text::timestamptz + (select x.ttl_ms from x where x.name = l.name and x.holder = l.holder) * interval '1 millisecond'
  ),
  ttl_ms = (select x.ttl_ms from x where x.name = l.name and x.holder = l.holder)
where l.name = any (array(select name from held))
returning l.name, l.holder, (extract(epoch from l.expires_at) * 1000)::float8 as expires_at`,
)

// Tells whether a lock that `renew_locks` did not return was skipped or is lost.
export const heldLocks: Statement<{ locks: string }, HeldLockRow> = statement(
  'held_locks',
  `
with ${HANDLES}
select l.name, l.holder, (extract(epoch from l.expires_at) * 1000)::float8 as expires_at
from millrace.locks l
where l.name = any (array(select name from x))
  and ((l.name, l.holder) in (select name, holder from x)) is true
  and (l.expires_at > $now::text::timestamptz) is true`,
)

// Notifies for every lock, also if no client seems to wait: one may be joining, unseen by this
// statement's snapshot, and would otherwise find out only at its next attempt. The notifications
// are sent with the commit.
export const releaseLocks: Statement<
  { locks: string; announce: boolean },
  { name: string; holder: string }
> = statement(
  'release_locks',
  `
with ${HANDLES},
held as materialized (
  select l.name, l.holder
  from millrace.locks l
  where l.name = any (array(select name from x))
    and ((l.name, l.holder) in (select name, holder from x)) is true
    and (l.expires_at > $now::text::timestamptz) is true
  order by l.name
  for no key update
),
released as (
  update millrace.locks l
  set holder = null, expires_at = $now::text::timestamptz
  where l.name = any (array(select name from held))
  returning l.name
),
hints as (
  select count(pg_notify('{{channel}}', 'lock ' || released.name)) as sent
  from released
  where $announce::boolean and ${HINTS_FIT}
)
select held.name, held.holder
from held
join released on released.name = held.name
where (select sent from hints) is not null`,
)
