import { APPLIED_NOTE, STALL_NOTE } from '../../core/contracts/stored-markers.ts'
import type { JournalEntry, RecordedError } from '../../index.ts'
import type { EntryResponse } from '../api-types/jobs.ts'
import { dueTime } from './job-response.ts'
import type { Redaction } from '../secrets/redaction.ts'

export interface EntryContext {
  readonly redaction: Redaction
  readonly kind: string
}

/** An entry of the journal. Fields that its outcome does not have are null. */
export function toEntryResponse(
  entry: JournalEntry,
  { kind, redaction }: EntryContext,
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
    note: redaction.note(entry.note, kind),
    attachment: redaction.document(entry.attachment, { kind, part: 'attachment' }),
    error: redaction.runError(errorOfEntry(entry), kind),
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
