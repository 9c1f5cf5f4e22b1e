import { JsonText } from '../../core/json-text.ts'
import type { JournalRow } from '../../journal/statements.ts'
import { entryOf, recordOf } from './records.ts'
import type { JobRow } from './inspect-statements.ts'
import type { JobRecord, CarryOf, JobKind, StoredInputOf, StoredResultOf } from '../define/kind.ts'
import type { JournalEntry } from '../job.ts'

/**
 * A job record whose documents are the exact stored JSON text, as returned by
 * `jobs.get(id, { text: true })`. A missing document is `null`.
 */
export type JobTexts = TextsOf<JobRecord>

type TextsOf<Job> = Job extends unknown
  ? {
      readonly [Member in keyof Job]: Member extends 'input'
        ? JsonText
        : Member extends 'carry' | 'attachment' | 'result'
          ? JsonText | null
          : Job[Member]
    }
  : never

/**
 * Records for a client that was opened with `documents: 'text'`. The documents of the application are not
 * parsed: they are returned as their exact text. Errors and other documents of Millrace are parsed as usual.
 */
export function textRecordOf<K extends JobKind>(row: JobRow): JobRecord<K> {
  const bare = { ...row, payload: null, carry: null, attachment: null, result: null }
  const record = recordOf<K>(bare)
  const facts = {
    input: textOf<StoredInputOf<K>>(row.payload),
    carry: row.carry === null ? null : textOf<CarryOf<K>>(row.carry),
  }
  if (record.state === 'pending' || record.state === 'running') return { ...record, ...facts }
  const ended = { ...facts, attachment: attachmentOf(row) }
  return record.state === 'completed'
    ? { ...record, ...ended, result: textOf<StoredResultOf<K>>(row.result) }
    : { ...record, ...ended }
}

export function jobTextsOf(row: JobRow): JobTexts {
  const record = textRecordOf(row)
  const result = row.result === null ? null : new JsonText(row.result)
  const texts = record.state === 'completed' ? { ...record, result } : record
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the types of records describe parsed documents
  return texts as JobTexts
}

/** Like `entryOf`, with documents as text. */
export function textEntryOf(row: JournalRow): JournalEntry | null {
  const entry = entryOf({ ...row, attachment: null })
  return entry === null ? null : { ...entry, attachment: attachmentOf(row) }
}

function attachmentOf({ attachment }: { readonly attachment: string | null }): JsonText | null {
  return attachment === null ? null : new JsonText(attachment)
}

/**
 * The types of a kind describe parsed documents; a caller who requested JSON text knows that. Undefined if there is
 * none.
 */
function textOf<T>(text: string | null): T {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the caller requested JSON text instead
  return (text === null ? undefined : new JsonText(text)) as T
}
