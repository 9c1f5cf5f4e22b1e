import { messageOf } from '../../core/error-message.ts'
import { DatabaseError, MillraceError } from '../../errors.ts'
import { toHttpError } from '../http-error.ts'
import type { RouteContext } from '../route.ts'
import type { InputTexts } from '../secrets/redaction.ts'
import { repeatsHiddenValue } from '../secrets/repeats-hidden-value.ts'
import { hideInText } from '../../core/secrets/hide-in-text.ts'

interface NewJob {
  readonly kind: string
  /** For a copy: the input of the original, whose hidden values an error may quote. */
  readonly original?: InputTexts | undefined
}

/** With this code, `decisions.record` knows that nothing has changed. */
class RejectedInputError extends MillraceError {
  readonly code = 'INVALID_INPUT'
}

/** Creates a job. If a schema or a function of its kind rejects the input, the response says why. */
export async function explainInputErrors<T>(
  create: () => Promise<T>,
  { kind, original }: NewJob,
  { settings }: RouteContext,
): Promise<T> {
  try {
    return await create()
  } catch (error) {
    if (!settings.kinds.has(kind) || error instanceof DatabaseError) throw error
    const known = toHttpError(error)
    if (known === undefined && error instanceof MillraceError) throw error
    const message = messageOf(error)
    const isSecret = original !== undefined && repeatsHiddenValue(message, original)
    if (known !== undefined && !isSecret) throw error
    const shown = isSecret ? 'the error quotes a hidden value.' : hideInText(message)
    const what =
      known === undefined
        ? `The key or another option of kind "${kind}" cannot be computed from this input`
        : `Kind "${kind}" does not accept this input`
    throw new RejectedInputError(`${what}: ${shown}`)
  }
}
