import { WITHOUT_MESSAGE } from '../../core/contracts/without-message.ts'
import { findQueryValues, hideQueryValuesInStack } from '../../core/query-errors.ts'
import { hideInError } from '../../core/secrets/hide-in-text.ts'
import { HIDDEN } from '../../core/secrets/secret-names.ts'
import { errorKey } from '../../index.ts'
import type { ErrorKey, RecordedError } from '../../index.ts'
import type { DocumentResponse, JobErrorResponse } from '../api-types/jobs.ts'
import { changedParts } from './changed-parts.ts'
import { hideInJson } from './hide-in-json.ts'
import { hideSecrets } from './hide-secrets.ts'
import { stringifyWithBigints } from '../../core/json.ts'

/** Describes the value that is passed to the `redact` option. */
export interface RedactAbout {
  /** The kind of the job, or the stream of an event. */
  readonly kind: string
  /**
   * Which part the value is. Log lines and progress messages count as `note`, and `step` is the
   * name of a step. A step's return value is a `result`, and a signal's data is an `input`.
   */
  readonly part: 'input' | 'result' | 'carry' | 'attachment' | 'error' | 'note' | 'step'
}

/**
 * The type of the dashboard's `redact` option. It returns what the viewer sees instead of `value`.
 */
export type Redact = (value: unknown, about: RedactAbout) => unknown

/** What a viewer who may not see payloads reads instead of the message of an error. */
export const HIDDEN_MESSAGE = 'message hidden, as it may quote payloads'

/**
 * Applies `redact` to everything that is stored and could hold a secret. No pattern finds every value in the message of an
 * error, so a viewer who may not see payloads gets only its name, code and status.
 */
export interface Redaction {
  /** To be spread into the options of `jobs.failures` and the `error` of a filter, so that these reveal no more. */
  readonly comparison: { readonly [WITHOUT_MESSAGE]: boolean }
  /** The text of an error or a note. */
  text(text: string, about: RedactAbout): string
  error(error: ErrorKey, kind: string): JobErrorResponse
  stack(error: RecordedError, kind: string): string | null
  /** Redacts JSON text. */
  json(stored: string, about: RedactAbout): string
  /** A document of a job: a value, or a `JsonText`. Null if there is none. */
  document(stored: unknown, about: RedactAbout, isFull?: boolean): DocumentResponse | null
}

// Larger documents are sent only on demand.
const MAX_INLINE_DOCUMENT_BYTES = 64 * 1024

export function createRedaction(redact: Redact, seesPayloads = true): Redaction {
  function text(text: string, about: RedactAbout): string {
    return seesPayloads || about.part !== 'error' ? apply(text, about) : HIDDEN_MESSAGE
  }

  function apply(text: string, about: RedactAbout): string {
    const redacted = redact(text, about)
    return typeof redacted === 'string' ? redacted : (JSON.stringify(redacted) ?? '')
  }

  function jsonOf(stored: string, about: RedactAbout): string {
    // Works on the JSON text, so that only the secrets change.
    if (redact === hideSecrets) return hideInJson(stored)
    const value: unknown = JSON.parse(stored)
    const before = JSON.stringify(value)
    const after = JSON.stringify(redact(value, about)) ?? 'null'
    return after === before ? stored : after
  }

  return {
    comparison: { [WITHOUT_MESSAGE]: !seesPayloads },
    text,
    json: jsonOf,
    error(error, kind) {
      const { name, message, status } = error
      // Without a message, the code of a cause is all that explains an error such as "fetch failed".
      const { code } = seesPayloads ? error : errorKey(error)
      return {
        name,
        message: text(message, { kind, part: 'error' }),
        ...(typeof status === 'number' && { status }),
        ...(typeof code === 'string' && { code: apply(code, { kind, part: 'error' }) }),
      }
    },
    stack(error, kind) {
      // A stack repeats the message, whose lines may look like frames.
      if (error.stack === null || !seesPayloads) return null
      if (redact === hideSecrets) return hideInError(error).stack
      const about = { kind, part: 'error' } as const
      const shown = apply(error.stack, about)
      const [values] = findQueryValues(error.stack)
      if (values === undefined || !HIDDEN_TO_THE_END.test(shown)) return shown
      // `redact` has called `hideSecrets`, which takes the frames and causes after a query for its values.
      const rest = hideQueryValuesInStack(error.stack, error).slice(values.start + HIDDEN.length)
      return shown + apply(rest, about)
    },
    document(stored, about, isFull = false) {
      const json = textOf(stored)
      if (json === undefined) return null
      const bytes = Buffer.byteLength(json)
      if (bytes > MAX_INLINE_DOCUMENT_BYTES && !isFull) return { text: null, bytes }
      const shown = jsonOf(json, about)
      const redacted = changedParts(shown, json).map(({ start, end }) => [start, end] as const)
      return { text: shown, bytes, ...(redacted.length > 0 && { redacted }) }
    },
  }
}

const HIDDEN_TO_THE_END = new RegExp(String.raw`(?:params: |row contains |\)=)${HIDDEN}$`)

/** The JSON text of a stored document; undefined if nothing is stored. */
function textOf(stored: unknown): string | undefined {
  if (typeof stored === 'object' && stored !== null && 'text' in stored && 'toJSON' in stored) {
    return String(stored.text)
  }
  return stored === null ? undefined : stringifyWithBigints(stored)
}
