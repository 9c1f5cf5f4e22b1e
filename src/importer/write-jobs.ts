import { instantText } from '../core/time/instant-text.ts'
import type { Runner } from '../database/connections/executor.ts'
import { hintUntil } from '../database/notifier/hint.ts'
import type { Statement } from '../database/statement.ts'
import { insertIndependentJobs, insertKeyedJobs } from '../jobs/dedup/insert-statements.ts'
import { withKeyRules } from '../jobs/dedup/key-rules.ts'
import { enqueueMissingJobs } from '../jobs/enqueue/enqueue-statements.ts'
import { newJobRow } from '../jobs/enqueue/new-job.ts'
import type { NewJob } from '../jobs/enqueue/new-job.ts'
import { messageRows } from '../outbox/message.ts'
import { sendMessages } from '../outbox/send-statements.ts'
import type { Move } from './plan.ts'
import { BATCH_SIZE } from './source.ts'

/**
 * Inserts each job as an independent job, and returns the ids of those that did not exist yet. No job
 * is merged, throttled or debounced: the old queue has accepted it, and its older input must not
 * replace a newer one.
 */
export async function writeJobs(
  runner: Runner,
  moves: readonly Move[],
  now: number,
): Promise<ReadonlySet<string>> {
  const written = new Set<string>()
  for (let start = 0; start < moves.length; start += BATCH_SIZE) {
    const rows = await writeBatch(runner, moves.slice(start, start + BATCH_SIZE), now)
    for (const { id } of rows) written.add(id)
  }
  return written
}

async function writeBatch(
  runner: Runner,
  moves: readonly Move[],
  now: number,
): Promise<readonly { readonly id: string }[]> {
  const at = instantText(now)
  const times = { now: at, asked_at: at, hint_until: hintUntil('listen', now) }
  const plain = moves.filter(({ job }) => job.keyed === null)
  const keyed = moves.filter(({ job, halts }) => job.keyed !== null && halts === undefined)
  const messages = moves.flatMap(({ job, halts }) =>
    job.keyed === null || halts === undefined ? [] : [{ job, halts, key: job.keyed.key }],
  )
  const rows: { readonly id: string }[] = []
  if (plain.length > 0) {
    rows.push(...(await runner.run(enqueueMissingJobs, { ...times, asks: serializeJobs(plain) })))
  }
  if (keyed.length > 0) {
    const inserted = await runner.run(insertKeyedJobs, { ...times, asks: serializeJobs(keyed) })
    const ids = new Set(inserted.map(({ id }) => id))
    const asks = serializeJobs(keyed.filter(({ job }) => !ids.has(job.id)))
    rows.push(...inserted, ...(await runner.run(insertIndependentJobs, { ...times, asks })))
  }
  if (messages.length > 0) {
    rows.push(...(await runner.run(sendMessages, { ...times, messages: messageRows(messages) })))
  }
  return rows
}

function serializeJobs(moves: readonly Move[]): string {
  return JSON.stringify(
    moves.map(({ job }) => ({ ...newJobRow(withRules(job)), dedup_key: job.keyed?.key })),
  )
}

/** With `scope: 'live'`, the jobs of a key run one at a time. */
function withRules(job: NewJob): NewJob {
  const { keyed, stamp } = job
  if (keyed?.mode.type !== 'live') return job
  const definition = { ...keyed.definition, merge: 'independent' } as const
  const policyText = withKeyRules(stamp.policyText, { ...keyed, definition })
  return { ...job, stamp: { ...stamp, policyText } }
}

/** The ids of the jobs whose key is taken by a job that is pending or running in Millrace. */
export async function findTakenKeys(
  runner: Runner,
  moves: readonly Move[],
): Promise<ReadonlySet<string>> {
  const keys = moves.flatMap(({ job: { id, kind, keyed } }) =>
    keyed === null ? [] : [{ id, kind, key: keyed.key }],
  )
  const rows = keys.length === 0 ? [] : await runner.run(takenKeys, { keys: JSON.stringify(keys) })
  return new Set(rows.map(({ id }) => id))
}

// Not created with `statement()`, so that the list of `millrace verify` is the same with and without
// the importer.
const takenKeys: Statement<{ keys: string }, { id: string }> = {
  name: 'taken_keys',
  parameters: ['keys'],
  text: `
select x.id
from json_to_recordset($keys::text::json) as x(id text, kind text, key text)
where (select true from millrace.ready r where r.kind = x.kind and r.dedup_key = x.key and r.job_id <> x.id limit 1)
  or (select true from millrace.leases l where l.kind = x.kind and l.dedup_key = x.key and l.job_id <> x.id limit 1)`,
}
