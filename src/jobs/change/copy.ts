import { decisionText } from '../../core/decision-text.ts'
import { isId, createId } from '../../core/id.ts'
import { instantText } from '../../core/time/instant-text.ts'
import { checkOptions } from '../../core/names.ts'
import { withRetries } from '../../database/connections/with-retries.ts'
import { InvalidOptionError, UnknownJobError } from '../../errors.ts'
import { encodeInput } from '../define/input.ts'
import { retryUntil } from '../enqueue/insert.ts'
import type { BulkContext } from './bulk.ts'
import { copyJob } from './copy-statements.ts'

/** Options for `mill.jobs.copy`. */
export interface CopyOptions {
  /** A different input. It is not validated until a worker runs the job. Default: the input of the original. */
  input?: unknown
  /** Who makes the copy, recorded in the new job's journal. At most 1 000 bytes. Default: none. */
  by?: string | undefined
  /**
   * The reason for the copy, recorded in the new job's journal. At most 1 000 bytes. Default: none.
   */
  why?: string | undefined
  /**
   * The id of the new job, which must be a ULID. It makes the call idempotent: a second call with
   * the same id changes nothing. Default: a new id.
   */
  id?: string | undefined
}

export interface CopyContext extends BulkContext {
  /** The maximum size of an input, in bytes. */
  readonly maxPayload: number
}

/**
 * Enqueues a copy of a job. The server copies what is stored, so this client need not know the kind or be able to
 * read the input.
 */
export async function copy(
  id: string,
  options: CopyOptions,
  context: CopyContext,
): Promise<{ readonly id: string }> {
  checkOptions('copy()', options, ['input', 'by', 'why', 'id'])
  const { clock, runner, events, hintUntil, maxPayload } = context
  const { input } = options
  const decision = { by: decisionText('by', options.by), why: decisionText('why', options.why) }
  const payload =
    input === undefined ? null : encodeInput({ name: `copy of ${id}` }, input, maxPayload)
  if (options.id !== undefined && !isId(options.id)) {
    throw new InvalidOptionError('id', options.id, 'an id is a ULID: 26 characters, in upper case')
  }
  if (!isId(id)) throw new UnknownJobError(id)
  const now = clock.now()
  const copyId = options.id ?? createId(now)
  const params = { id, copy: copyId, payload, ...decision, now: instantText(now) }
  // After a lost response the same id is sent again, and nothing is written twice.
  const [copied] = await withRetries({ clock, until: retryUntil(clock) }, () =>
    runner().run(copyJob, { ...params, hint_until: hintUntil() }),
  )
  if (copied === undefined) throw new UnknownJobError(id)
  const { kind, queue, is_new: isNew } = copied
  if (isNew) events?.emit('created', { id: copyId, kind, queue, inTransaction: false })
  return { id: copyId }
}
