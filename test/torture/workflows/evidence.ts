import type { Pool } from 'pg'
import { TO_RETRY } from './application.ts'
import type { Started } from './application.ts'

/** What the database holds at the end. */
export interface Evidence {
  readonly started: readonly Started[]
  readonly jobs: readonly JobRow[]
  readonly effects: readonly Effect[]
}

export interface JobRow {
  readonly id: string
  /** The name of its plan. Null: it has none. */
  readonly name: string | null
  /** Null: it has not ended. */
  readonly state: string | null
  readonly result: unknown
  /** Its error, or the steps that it waits for. */
  readonly detail: string | null
}

/** One call of a step, or a transaction that was committed. */
export interface Effect {
  readonly name: string
  /** Null for a transaction. */
  readonly key: string | null
  /** What the handler had got from earlier steps and races, with commas. */
  readonly seen: string
}

const JOBS = `
select j.id, j.payload ->> 'name' as name, f.state, f.result, coalesce(
  f.error ->> 'message',
  (select string_agg(type || ' ' || name, ', ') from millrace.job_steps where job_id = j.id and outcome = 'waiting')
) as detail
from millrace.jobs j
left join millrace.finished f on f.job_id = j.id
where j.kind = 'planned'`

const UNFINISHED = `
select job_id from millrace.ready union all select job_id from millrace.leases union all ${TO_RETRY} limit 1`

export async function isDrained(pool: Pool): Promise<boolean> {
  return (await pool.query(UNFINISHED)).rowCount === 0
}

export async function readEvidence(pool: Pool, started: readonly Started[]): Promise<Evidence> {
  const jobs = await pool.query<JobRow>(JOBS)
  const effects = await pool.query<Effect>('select name, key, seen from effects order by id')
  return { started, jobs: jobs.rows, effects: effects.rows }
}
