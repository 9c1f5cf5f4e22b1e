import { percentile } from '../../core/numbers.ts'
import type { JobRecord, JournalEntry, Mill } from '../../index.ts'
import type { Application } from './application.ts'
import { withNames } from './schemas.ts'
import type { DemoSchemas } from './schemas.ts'

/** The results by kind, and two jobs as examples. */
export interface Summary {
  /** The time from the creation of the first job to the end of the last, in milliseconds. */
  readonly durationMs: number
  /** Sorted by the number of jobs, the largest first. */
  readonly kinds: readonly KindSummary[]
  /** The total of all kinds after the first ten. Null if there are none. */
  readonly others: KindSummary | null
  readonly total: KindSummary
  /** The job with the most failures that was completed in the end. */
  readonly retried: JobHistory | null
  readonly gaveUp: JobRecord | null
}

export interface KindSummary {
  readonly kind: string
  readonly jobs: number
  readonly runs: number
  readonly failures: number
  /** The median time of a run, in milliseconds. */
  readonly p50: number
  readonly p95: number
}

export interface JobHistory {
  readonly job: JobRecord
  readonly journal: readonly JournalEntry[]
}

/** Where the summary is read from. */
export interface Sources {
  readonly mill: Mill
  readonly application: Application
  readonly schemas: DemoSchemas
}

/** How many kinds have a line of their own. */
export const MAX_LISTED_KINDS = 10

export async function readSummary(sources: Sources): Promise<Summary> {
  const runs = await read<RunOfKind>(sources, READ_RUNS)
  const kinds = [...Map.groupBy(runs, ({ kind }) => kind)]
    .map(([kind, group]) => summarise(kind, group))
    .toSorted((a, b) => b.jobs - a.jobs || (a.kind < b.kind ? -1 : 1))
  const largest = new Set(kinds.slice(0, MAX_LISTED_KINDS).map(({ kind }) => kind))
  const rest = runs.filter(({ kind }) => !largest.has(kind))
  const [span] = await read<{ readonly duration: number }>(sources, READ_SPAN)
  return {
    durationMs: span?.duration ?? 0,
    kinds,
    others:
      rest.length === 0 ? null : summarise(`${kinds.length - MAX_LISTED_KINDS} other kinds`, rest),
    total: summarise('all', runs),
    ...(await readExamples(sources)),
  }
}

interface RunOfKind {
  readonly kind: string
  readonly job: string
  readonly failed: boolean
  /** Milliseconds. */
  readonly took: number
}

const READ_RUNS = `
select
  job.kind,
  job.id as job,
  run.error is not null as failed,
  extract(epoch from run.at - run.started_at)::float8 * 1000 as took
from {{all_jobs}} job
join {{timeline}} run on run.job_id = job.id
where run.started_at is not null and job.kind like 'github.%'`

const READ_SPAN = `
select extract(epoch from max(finished_at) - min(created_at))::float8 * 1000 as duration
from {{all_jobs}}
where kind like 'github.%'`

const FIND_RETRIED = `
select id
from {{all_jobs}}
where state = 'completed' and failures > 0
order by failures desc, id
limit 1`

function read<Row extends object>(
  { application, schemas }: Sources,
  text: string,
): Promise<readonly Row[]> {
  return application.query<Row>(withNames(text, schemas))
}

function summarise(kind: string, runs: readonly RunOfKind[]): KindSummary {
  const times = runs.map(({ took }) => took)
  return {
    kind,
    jobs: new Set(runs.map(({ job }) => job)).size,
    runs: runs.length,
    failures: runs.filter(({ failed }) => failed).length,
    p50: percentile(times, 0.5),
    p95: percentile(times, 0.95),
  }
}

async function readExamples(sources: Sources): Promise<Pick<Summary, 'retried' | 'gaveUp'>> {
  const [example] = await read<{ readonly id: string }>(sources, FIND_RETRIED)
  const { items: dead } = await sources.mill.jobs.list({ state: 'dead' }, { limit: 1 }).page()
  return {
    retried: example === undefined ? null : await historyOf(sources.mill, example.id),
    gaveUp: dead[0] ?? null,
  }
}

async function historyOf(mill: Mill, id: string): Promise<JobHistory | null> {
  const job = await mill.jobs.get(id)
  if (job === null) return null
  const journal: JournalEntry[] = []
  for await (const entry of mill.jobs.journal(id, { order: 'oldest' })) journal.push(entry)
  return { job, journal }
}
