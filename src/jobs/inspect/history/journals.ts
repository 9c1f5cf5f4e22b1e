import { toArrayLiteral } from '../../../core/array-literal.ts'
import type { Runner } from '../../../database/connections/executor.ts'
import { newestJournals } from '../../../journal/statements.ts'
import type { JournalEntry } from '../../job.ts'
import { entryOf } from '../records.ts'

/** How many entries of a job's journal are kept. */
export const KEPT_ENTRIES = 1_000

/** The journals of jobs that have not ended, oldest entry first, in one statement. Empty ones are omitted. */
export async function readJournals(
  runner: Runner,
  ids: readonly string[],
): Promise<ReadonlyMap<string, readonly JournalEntry[]>> {
  const journals = new Map<string, JournalEntry[]>()
  if (ids.length === 0) return journals
  for (const row of await runner.run(newestJournals, {
    ids: toArrayLiteral(ids),
    most: KEPT_ENTRIES,
  })) {
    const entry = entryOf(row)
    const entries = journals.get(row.job_id) ?? []
    if (entry !== null) entries.push(entry)
    journals.set(row.job_id, entries)
  }
  return journals
}
