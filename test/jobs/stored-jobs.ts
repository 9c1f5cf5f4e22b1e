import type { Client } from 'pg'
import { NOON } from '../support/mill.ts'

type Row = Readonly<Record<string, unknown>>

const at = new Date(NOON)

/** A valid row of each table that belongs to one job. */
export const OWN_ROWS: Readonly<Record<string, Row>> = {
  journal: { at, started_at: at, run: 1, failures: 0, outcome: 'paused' },
  logs: { at, run: 1, line: 1, message: 'line' },
  outputs: {
    position: 1,
    total_bytes: 1,
    is_truncated: false,
    is_base: false,
    source_id: 'source',
    run: 1,
    write_id: 'write',
    content: '1',
  },
  follow_ups: { run: 1, first_call: 0, calls: '[]' },
  steps: {
    name: 'step',
    type: 'step',
    outcome: 'failed',
    started_at: at,
    finished_at: at,
    start_order: 1,
    run: 1,
    is_starting: false,
  },
  signals: { name: 'signal', sent_at: at, is_of_child: false, is_new: false },
  carries: { carry: '1' },
}

export interface StoredJob {
  /** Default: dead. Of a deleted job, only links remain. */
  readonly state?: 'pending' | 'completed' | 'dead' | 'cancelled' | 'deleted'
  /** Its retention ended before noon. By default it is kept forever. */
  readonly isDue?: boolean
  /** Its rows by table, with the columns that differ from the defaults. */
  readonly rows?: Readonly<Record<string, Row>>
  readonly finished?: Row
  readonly parent?: string
  /** Columns of the link from the parent. By default the child's end is reported. */
  readonly link?: Row
  /** Columns of the parent's step, which is named after the child. */
  readonly call?: Row
  readonly formerParent?: string
  /** It was started by `run.gather`. */
  readonly isGathered?: boolean
}

const DEFAULTS: Readonly<Record<string, Row>> = {
  ...OWN_ROWS,
  jobs: { kind: 'kind', queue: 'queue', payload: '1', priority: 5, created_at: at },
  ready: {
    kind: 'kind',
    queue: 'queue',
    priority: 5,
    due_at: at,
    lease_ms: 1,
    run: 0,
    failures: 0,
  },
  finished: { kind: 'kind', queue: 'queue', finished_at: at, run: 1, failures: 0 },
  children: { position: 0, run: 1 },
  former_children: { is_caught: false },
  outbox_line: { kind: 'kind', due_at: at, halts: true },
}

/** Writes related jobs, also in states that a worker would leave at once. The keys are their ids. */
export async function insertJobs(
  sql: Client,
  jobs: Readonly<Record<string, StoredJob>>,
): Promise<void> {
  for (const [id, job] of Object.entries(jobs)) {
    for (const [table, columns] of rowsOf(id, job)) {
      const row = { ...DEFAULTS[table], ...columns }
      const names = Object.keys(row)
      const parameters = names.map((_, index) => `$${index + 1}`)
      await sql.query(
        `insert into ${table} (${names.join()}) values (${parameters.join()})`,
        Object.values(row),
      )
    }
  }
}

function* rowsOf(id: string, job: StoredJob): Generator<readonly [string, Row]> {
  const { state = 'dead', parent, formerParent } = job
  if (parent !== undefined)
    yield ['children', { child_id: id, parent_id: parent, name: id, outcome: state, ...job.link }]
  if (job.call !== undefined)
    yield ['steps', { job_id: parent, name: id, type: 'call', ...job.call }]
  if (formerParent !== undefined)
    yield ['former_children', { child_id: id, parent_id: formerParent }]
  if (state === 'deleted') return
  yield ['jobs', { id, options: job.isGathered === true ? '{"isGathered":true}' : null }]
  for (const [table, row] of Object.entries(job.rows ?? {})) yield [table, { job_id: id, ...row }]
  if (state === 'pending') yield ['ready', { job_id: id }]
  else {
    const reason = state === 'dead' ? 'failed' : null
    const pruneAt = job.isDue === true ? new Date(NOON - 1) : null
    yield ['finished', { job_id: id, state, reason, prune_at: pruneAt, ...job.finished }]
  }
}
