import { APPLIED_NOTE, STALL_NOTE } from '../../core/contracts/stored-markers.ts'
import type { JournalEntry, RecordedError } from '../../index.ts'
import type { EntryResponse } from '../api-types/jobs.ts'
import { dueTime } from './job-response.ts'
import type { Visibility } from './job-response.ts'

export interface EntryContext extends Visibility {
  readonly kind: string
}

/** An entry of the journal. Fields that its outcome does not have are null. */
export function toEntryResponse(
  entry: JournalEntry,
  { kind, seesPayloads, redaction }: EntryContext,
): EntryResponse {
  return {
    outcome: entry.outcome,
    at: entry.at.toISOString(),
    run: 'run' in entry ? entry.run : null,
    worker: 'worker' in entry ? entry.worker : null,
    startedAt: 'startedAt' in entry ? entry.startedAt.toISOString() : null,
    durationMs: 'durationMs' in entry ? entry.durationMs : null,
    dueAt: 'dueAt' in entry && entry.dueAt !== null ? dueTime(entry.dueAt) : null,
    failures: 'failures' in entry ? entry.failures : null,
    recoveredBy: 'recoveredBy' in entry ? entry.recoveredBy : null,
    reason: 'reason' in entry ? entry.reason : null,
    decision: 'decision' in entry ? entry.decision : null,
    by: 'by' in entry ? entry.by : null,
    why: 'why' in entry ? entry.why : null,
    note:
      entry.note !== null && seesPayloads
        ? redaction.text(entry.note, { kind, part: 'note' })
        : null,
    attachment: seesPayloads
      ? redaction.document(entry.attachment, { kind, part: 'attachment' })
      : null,
    error: errorWithStack(errorOfEntry(entry), { kind, redaction }),
    // The note itself is only for viewers who see payloads.
    ...(entry.note?.startsWith(STALL_NOTE) === true && { wasBlocked: true }),
    ...(entry.outcome === 'rescheduled' &&
      entry.note?.startsWith(APPLIED_NOTE) === true && { hasAppliedOptions: true }),
  }
}

export function errorOfEntry(entry: JournalEntry): RecordedError | null {
  if ('error' in entry) return entry.error
  if (entry.outcome === 'completed') return entry.errorAfterTransaction ?? null
  return ('interruption' in entry ? entry.interruption : null) ?? null
}

export function errorWithStack(
  error: RecordedError | null,
  { kind, redaction }: Omit<EntryContext, 'seesPayloads'>,
): EntryResponse['error'] {
  if (error === null) return null
  const stack = redaction.stack(error, kind)
  const causes = error.causes?.map((cause) => redaction.error(cause, kind))
  return { ...redaction.error(error, kind), stack, ...(causes !== undefined && { causes }) }
}
