import type { Runner } from '../../database/connections/executor.ts'
import { readyRow, statement } from '../../database/statement.ts'
import type { Statement } from '../../database/statement.ts'
import { UnknownJobError } from '../../errors.ts'
import { idsText } from '../../jobs/change/bulk-chunks.ts'
import { readJournal } from '../../jobs/inspect/inspect.ts'
import type { JournalEntry } from '../../jobs/job.ts'
import type { ClaimedRow } from '../claimed-row.ts'
import type { CallIdentity } from '../follow-ups/call-identity.ts'
import { readWrittenCalls } from '../follow-ups/saved-calls.ts'
import { readSteps } from '../steps/step-statements.ts'
import { storedLogOf } from '../steps/step-store.ts'
import type { StoredLog } from '../steps/step-store.ts'

/** The property of a client that has its `StoredRuns`. Registered, like `CLIENT_CONTEXT`. */
export const STORED_RUNS: unique symbol = Symbol.for('millrace.stored-runs')

/** What `replayJob` needs from a client. It only reads. */
export interface StoredRuns {
  /** The value of `run.member`. */
  readonly member?: string | undefined
  readonly maxPayload: number
  /** Throws `UnknownJobError`. */
  read(id: string): Promise<StoredRun>
  history(id: string, limit: number): Promise<readonly JournalEntry[]>
}

/** What the next run of a job would get. */
export interface StoredRun {
  readonly row: NextRunRow
  readonly log: StoredLog
  readonly written: readonly CallIdentity[]
}

type NextRunRow = Pick<
  ClaimedRow,
  | 'job_id'
  | 'run'
  | 'kind'
  | 'queue'
  | 'priority'
  | 'failures'
  | 'due_at'
  | 'created_at'
  | 'dedup_key'
  | 'payload'
  | 'options'
  | 'input_version'
  | 'scheduled_at'
  | 'carry'
> & { readonly is_suspended: boolean }

export const nextRun: Statement<{ id: string }, NextRunRow> = statement(
  'next_run',
  `
select
  j.id as job_id, s.run + 1 as run, j.kind, j.queue, j.priority::int4 as priority, s.failures, s.is_suspended,
  (extract(epoch from s.due_at) * 1000)::float8 as due_at, (extract(epoch from j.created_at) * 1000)::float8 as created_at,
  j.dedup_key, j.payload::text as payload, j.options::text as options, j.input_version::float8 as input_version,
  (extract(epoch from j.boundary) * 1000)::float8 as scheduled_at,
  (select c.carry::text from millrace.carries c where c.job_id = j.id) as carry
from millrace.jobs j
cross join (
  (select run, failures, due_at, (reason = 'suspend') is true as is_suspended from ${readyRow('$id::text')})
  union all
  select run, failures, due_at, false from millrace.leases where job_id = $id::text
  union all
  select run, failures, finished_at, false from millrace.finished where job_id = $id::text
) s
where j.id = $id::text`,
)

const MAX_READS = 5

export function createStoredRuns(runner: () => Runner, maxPayload: number): StoredRuns {
  async function readRow(id: string): Promise<NextRunRow> {
    const [row] = await runner().run(nextRun, { id })
    if (row === undefined) throw new UnknownJobError(id)
    return row
  }

  return {
    maxPayload,
    history: (id, limit) => readJournal(runner(), id, limit),
    async read(id) {
      const ids = idsText([id])
      // The job may run or restart meanwhile, and then the log belongs to another input.
      for (let reads = 1; ; reads++) {
        const before = await readRow(id)
        const log = storedLogOf(await runner().run(readSteps, { ids, whole: ids, known: '[]' }))
        const written = log.hasFollowUps ? await readWrittenCalls(runner(), id) : []
        const row = await readRow(id)
        if (reads === MAX_READS || JSON.stringify(row) === JSON.stringify(before))
          return { row, log, written }
      }
    },
  }
}
