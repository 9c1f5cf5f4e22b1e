import * as repairs from '../../../src/database/migrate/repair-statements.ts'
import * as attention from '../../../src/health/attention/facts-statements.ts'
import * as server from '../../../src/health/doctor/server-statements.ts'
import * as tables from '../../../src/health/doctor/table-statements.ts'
import { columnsOf } from './columns-of.ts'
import type { Described } from './columns-of.ts'

const WORKER = {
  worker: 'text',
  seen_at: 'float8',
  concurrency: 'int4',
  queues: 'text',
  kinds: 'text',
} as const
const LATE = {
  schedule: 'text',
  kind: 'text',
  needs_kind: 'bool',
  next_fire_at: 'float8',
} as const
const IDLE = { stream: 'text', consumer: 'text', lag: 'float8', unread_since: 'float8' } as const

/** The statements of `mill.health`. */
export const healthColumns: readonly Described[] = [
  columnsOf(attention.reportedWorkers, WORKER),
  columnsOf(attention.runningByWorker, {
    worker: 'text',
    queue: 'text',
    kind: 'text',
    jobs: 'int4',
  }),
  columnsOf(attention.recentRuns, { kind: 'text', runs: 'float8', failed: 'float8' }),
  columnsOf(attention.lateSchedules, LATE),
  columnsOf(attention.idleConsumers, IDLE),
  columnsOf(attention.lostRuns, {
    lost: 'int4',
    since: 'float8',
    example: 'text',
    stalled: 'text',
  }),
  columnsOf(attention.dueJobs, {
    queue: 'text',
    kind: 'text',
    due: 'float8',
    has_more: 'bool',
    oldest_due_at: 'float8',
  }),
  columnsOf(attention.laterJobs, { queue: 'text', kind: 'text', next_due_at: 'float8' }),
  columnsOf(attention.completedKinds, { queue: 'text', kind: 'text' }),
  columnsOf(server.serverFacts, {
    version: 'text',
    version_number: 'int4',
    is_standby: 'bool',
    is_read_only: 'bool',
    fsync: 'text',
    synchronous_commit: 'text',
    autovacuum: 'text',
    track_counts: 'text',
    max_wal_size: 'text',
    shared_buffers: 'text',
    huge_pages: 'text',
    role: 'text',
    database: 'text',
    sees_sessions: 'bool',
    notifications: 'float8',
  }),
  columnsOf(server.connectionCounts, {
    server_limit: 'int4',
    server_used: 'int4',
    role_limit: 'int4',
    role_used: 'int4',
    database_limit: 'int4',
    database_used: 'int4',
    own: 'int4',
  }),
  columnsOf(server.oldSnapshots, {
    what: 'text',
    name: 'text',
    application: 'text',
    role: 'text',
    state: 'text',
    age: 'float8',
    transactions: 'float8',
  }),
  columnsOf(server.idleSlots, { name: 'text', kept: 'float8' }),
  columnsOf(tables.deadRows, {
    name: 'text',
    live: 'float8',
    dead: 'float8',
    vacuumed_at: 'float8',
    is_vacuumed: 'bool',
  }),
  columnsOf(repairs.laggingSequences, { name: 'text', max_used: 'text' }),
  columnsOf(repairs.grantedPrivileges, {
    name: 'text',
    target: 'text',
    can_grant: 'bool',
    role: 'text',
    privilege: 'text',
  }),
  columnsOf(tables.missingRights, { name: 'text' }),
  columnsOf(tables.expiredLeases, { leases: 'int4', since: 'float8' }),
  columnsOf(tables.writtenTimes, { written_at: 'float8', server_at: 'float8' }),
]
