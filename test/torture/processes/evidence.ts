import { Client } from 'pg'
import type { QueryResultRow } from 'pg'
import type { Fact } from '../history/fact.ts'

/** All that is known when a torture has ended: the enqueued jobs, what the tables say, what the processes did. */
export interface Evidence {
  readonly enqueues: readonly Enqueue[]
  readonly jobs: readonly TortureJob[]
  readonly records: readonly RunRecord[]
  readonly executions: readonly Execution[]
  readonly interruptions: readonly Interruption[]
  /** A job is dead at this failure. */
  readonly failureLimit: number
}

/** The evidence, and the same as facts for the history checker, which have more detail. */
export interface FullEvidence extends Evidence {
  readonly facts: readonly Fact[]
}

export interface Enqueue {
  readonly number: number
  /** The id that the enqueue returned. Null if it is not known. */
  readonly id: string | null
  /** Whether there must be a job of this number. */
  readonly expected: 'there' | 'absent' | 'unknown'
}

export interface TortureJob {
  readonly id: string
  readonly number: number
  readonly ends: 'completed' | 'gave-up' | 'failed'
  readonly failures: number
  /** The tables among ready, leases and finished that hold it. */
  readonly places: readonly string[]
}

/** One run, as journal or `finished` record it. */
export interface RunRecord {
  readonly job: string
  readonly run: number
  readonly outcome: string
  readonly reason: string | null
  /** After the run. */
  readonly failures: number
  readonly worker: string
  /** The worker that took it from a lost one. */
  readonly recoveredBy: string | null
  readonly startedAt: number
  readonly at: number
  /** Its worker was lost with others that it held, and that did not count as a failure of this job. */
  readonly isSpared?: boolean
  /** When the next run may begin; null at the end. */
  readonly dueAt: number | null
}

/** One call of the handler, as its process logged it. */
export interface Execution {
  readonly job: string
  readonly run: number
  readonly worker: string
  readonly beganAt: number
  /** When its signal aborted. */
  readonly abortedAt: number | null
  /** Null when its process was killed first. */
  readonly endedAt: number | null
}

/** A fault of a process or of the server. */
export interface Interruption {
  readonly what: 'kill' | 'terminate' | 'freeze' | 'disconnect' | 'crash' | 'kill-producer'
  /** The worker that it hit; null for all of them. */
  readonly worker: string | null
  readonly from: number
  /** When the process had recovered; Infinity if it never did. */
  readonly to: number
}

export function jobsOf(url: string): Promise<readonly TortureJob[]> {
  return rowsOf<TortureJob>(
    url,
    `select
       j.id, (j.payload ->> 'number')::int as number, j.payload ->> 'ends' as ends,
       (j.payload ->> 'failures')::int as failures,
       array_remove(array[
         (select 'ready' from millrace.ready where job_id = j.id),
         (select 'leases' from millrace.leases where job_id = j.id),
         (select 'finished' from millrace.finished where job_id = j.id)
       ], null) as places
     from millrace.jobs j`,
  )
}

export function recordsOf(url: string): Promise<readonly RunRecord[]> {
  return rowsOf<RunRecord>(
    url,
    `select
       job_id as job, run, outcome, reason, failures, worker, recovered_by as "recoveredBy",
       outcome = 'stale-recovered' and error is null as "isSpared",
       (extract(epoch from started_at) * 1000)::float8 as "startedAt",
       (extract(epoch from at) * 1000)::float8 as at,
       (extract(epoch from due_at) * 1000)::float8 as "dueAt"
     from millrace.timeline
     where started_at is not null
     order by job_id, entry`,
  )
}

async function rowsOf<Row extends QueryResultRow>(
  url: string,
  text: string,
): Promise<readonly Row[]> {
  const client = new Client({ connectionString: url })
  await client.connect()
  try {
    return (await client.query<Row>(text)).rows
  } finally {
    await client.end()
  }
}
