import { createDatabaseClock } from '../../core/time/clock.ts'
import type { Clock, ClockSample, DatabaseClock } from '../../core/time/clock.ts'
import type { Queryable, Row, Session } from '../database.ts'
import type { Namespace } from '../namespace.ts'
import { bind, statement } from '../statement.ts'
import type { Statement } from '../statement.ts'
import { LOADS_CITUS } from '../citus/detection.ts'
import type { Runner } from './runner.ts'

// Only this statement, and the SQL function for triggers, read the database's clock. All others get
// $now from the client's clock, which this one synchronizes.
export const sampleClock: Statement<
  Record<string, never>,
  { database_time: number; server: string; loads_citus: boolean }
> = statement(
  'sample_clock',
  `
select (extract(epoch from clock_timestamp()) * 1000)::float8 as database_time,
  extract(epoch from pg_postmaster_start_time())::text as server, ${LOADS_CITUS}`,
  { withoutSettings: 'prepared' },
)

/** Reads the database's clock once, over the session that will be used next. */
export async function takeSample(
  session: Queryable,
  clock: DatabaseClock,
  namespace: Namespace,
): Promise<Row | undefined> {
  const query = bind(sampleClock, {}, namespace)
  const sentAt = clock.monotonic()
  const [row] = await session.query(query)
  const receivedAt = clock.monotonic()
  clock.observe({ sentAt, receivedAt, ...readingOf(row) })
  return row
}

function readingOf(row: Row | undefined): Pick<ClockSample, 'databaseTime' | 'server'> {
  return { databaseTime: Number(row?.['database_time']), server: String(row?.['server']) }
}

const MAX_SKEW_MS = 1_000

/**
 * Reads the database's clock through a transaction, which may belong to another server. Such a reading never sets the
 * clock, but can confirm it. False: it does not.
 */
export async function sampleInTransaction(runner: Runner, clock: DatabaseClock): Promise<boolean> {
  const [sentAt, earliest] = [clock.monotonic(), clock.now() - MAX_SKEW_MS]
  const [row] = await runner.run(sampleClock, {})
  const sample = { sentAt, receivedAt: clock.monotonic(), ...readingOf(row) }
  // Another call or the client's own connection was faster.
  if (!clock.isOutdated()) return true
  if (sample.server !== clock.server)
    return sample.databaseTime >= earliest && sample.databaseTime <= clock.now() + MAX_SKEW_MS
  clock.observe(sample)
  return true
}

/** The current time as an ISO string, by the database's clock unless `clock` is passed. */
export async function currentTimestamp(
  session: Session,
  namespace: Namespace,
  clock?: Clock,
): Promise<string> {
  if (clock !== undefined) return new Date(clock.now()).toISOString()
  const sampled = createDatabaseClock()
  try {
    await takeSample(session, sampled, namespace)
    return new Date(sampled.now()).toISOString()
  } finally {
    sampled.close()
  }
}
