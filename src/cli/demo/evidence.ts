import type { Application } from './application.ts'
import { withNames } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'

/** What the tables contain at the end: the views of Millrace and the tables of the application. */
export interface Evidence {
  readonly deliveries: readonly StoredDelivery[]
  readonly processed: readonly string[]
  readonly repositories: readonly RepositoryRow[]
  readonly senders: readonly SenderRow[]
  /** The counts that the projection computed from the stream. */
  readonly totals: readonly TotalsRow[]
  /** What the workflow stored. */
  readonly digest: readonly RepositoryRow[]
  readonly jobs: readonly JobRow[]
  /** One row for each recorded run. */
  readonly runs: readonly RunRow[]
  /** The id of the job, for each recorded failure. */
  readonly failures: readonly string[]
}

export interface StoredDelivery {
  readonly id: string
  readonly event: string
  readonly body: string
  readonly job: string
}

export interface Totals {
  readonly deliveries: number
  readonly commits: number
  readonly comments: number
}

export interface RepositoryRow extends Totals {
  readonly name: string
}

export interface SenderRow {
  readonly login: string
  readonly type: string
  readonly deliveries: number
}

export interface TotalsRow extends Totals {
  readonly event: string
}

export interface JobRow {
  readonly id: string
  readonly kind: string
  readonly state: string
  readonly detail: string | null
  readonly run: number
  readonly failures: number
  readonly payload: string | null
}

export interface RunRow {
  readonly job: string
  readonly run: number
}

export async function readEvidence(
  application: Pick<Application, 'query'>,
  schemas: DemoSchemas,
): Promise<Evidence> {
  const read = <Row extends object>(text: string): Promise<readonly Row[]> =>
    application.query<Row>(withNames(text, schemas))
  const processed = await read<{ readonly delivery: string }>(PROCESSED)
  const failures = await read<{ readonly job: string }>(FAILURES)
  return {
    deliveries: await read(DELIVERIES),
    processed: processed.map(({ delivery }) => delivery),
    repositories: await read(REPOSITORIES),
    senders: await read(SENDERS),
    totals: await read(TOTALS),
    digest: await read(DIGEST),
    jobs: await read(JOBS),
    runs: await read(RUNS),
    failures: failures.map(({ job }) => job),
  }
}

const DELIVERIES = `
select id, event, body::text as body, job_id as job
from {{deliveries}}`

const PROCESSED = `
select delivery_id as delivery
from {{processed}}`

const REPOSITORIES = `
select name, deliveries, commits, comments
from {{repositories}}
order by deliveries desc, name`

const SENDERS = `
select login, type, deliveries
from {{senders}}
order by deliveries desc, login`

const TOTALS = `
select event, deliveries, commits, comments
from {{totals}}
order by deliveries desc, event`

const DIGEST = `
select name, deliveries, commits, comments
from {{digest}}`

// Without the jobs of the schedule and the workflow, which process no webhooks.
const JOBS = `
select id, kind, state, detail, run, failures, payload::text as payload
from {{all_jobs}}
where kind like 'github.%'
order by id`

const RUNS = `
select job_id as job, run
from {{timeline}}
where started_at is not null
order by job_id, run`

const FAILURES = `
select job_id as job
from {{errors}}`
