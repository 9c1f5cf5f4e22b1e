import { stringifyJson } from '../../../core/json.ts'
import { hasAddedFields, withDefaults } from '../../../core/schema-defaults.ts'
import { fits } from '../../../core/text.ts'
import { createBatcher } from '../../../database/connections/batcher.ts'
import { isOutage, withRetries } from '../../../database/connections/with-retries.ts'
import { statement } from '../../../database/statement.ts'
import type { Statement } from '../../../database/statement.ts'
import { LeaseLostError } from '../../../errors.ts'
import { definitionOf } from '../../../jobs/define/definition.ts'
import type { JobKind } from '../../../jobs/define/kind.ts'
import type { ClaimedRow } from '../../claimed-row.ts'
import type { WorkerEnv } from '../../part.ts'

/**
 * Stores the defaults that a job's writer has left out, such as a schedule or SQL, before its handler can use them (ADR 81).
 * Returns the parsed input, or a promise of it.
 */
export type SaveDefaults = (row: ClaimedRow, kind: JobKind, parsed: unknown) => unknown

interface FilledInput {
  readonly id: string
  readonly run: number
  readonly before: string
  readonly after: string
}

// An input stays as it is if JavaScript has changed it, as it does a decimal with 30 digits.
export const saveInputs: Statement<{ inputs: string; worker: string }, { job_id: string }> =
  statement(
    'save_inputs',
    `
with x as materialized (
  select * from json_to_recordset($inputs::text::json) as x(id text, run int, before text, after text)
),
held as materialized (
  select l.job_id
  from millrace.leases l
  where l.job_id = any (array(select id from x))
    and ((l.job_id, l.run) in (select id, run from x) and l.worker = $worker::text) is true
  order by l.job_id
  for key share
),
filled as (
  update millrace.jobs j
  set payload = x.after::json
  from x
  where j.id = any (array(select job_id from held)) and x.id = j.id
    and millrace.readable(j.payload)::jsonb = millrace.readable(x.before::json)::jsonb
)
select job_id from held`,
  )

export function createDefaultsWriter({
  worker,
  executor,
  clock,
  maxPayload,
}: WorkerEnv): SaveDefaults {
  const lane = executor.lane('carry')
  const inputs = createBatcher<FilledInput, boolean>({
    async flush(batch) {
      // A repeat finds another input than `before`, and changes nothing.
      const rows = await withRetries({ clock, isTransient: isOutage }, () =>
        lane.run(saveInputs, { inputs: JSON.stringify(batch), worker }),
      )
      const held = new Set(rows.map(({ job_id }) => job_id))
      return batch.map(({ id }) => held.has(id))
    },
    bytes: ({ before, after }) => before.length + after.length,
  })

  async function save(row: ClaimedRow, kind: JobKind, parsing: unknown): Promise<unknown> {
    const { job_id: id, run } = row
    const before = stringifyJson(row.input?.stored)
    const after = await withDefaults(definitionOf(kind).input, before, parsing)
    // The job is stored already, so it runs also if its defaults are too large to store.
    if (after === before || !fits(after, maxPayload)) return parsing
    if (!(await inputs.add({ id, run, before, after }))) throw new LeaseLostError(id, run)
    return parsing
  }

  return (row, kind, parsed) =>
    parsed instanceof Promise || hasAddedFields(row.input?.stored, parsed)
      ? save(row, kind, parsed)
      : parsed
}
