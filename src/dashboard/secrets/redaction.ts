import { hideQueryValues, hideQueryValuesInStack } from '../../core/query-errors.ts'
import type { ErrorKey, RecordedError } from '../../index.ts'
import type { DocumentResponse, JobErrorResponse } from '../api-types/jobs.ts'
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

/** Applies `redact` to everything that is stored and could hold a secret. */
export interface Redaction {
  /** The text of an error or a note. */
  text(text: string, about: RedactAbout): string
  error(error: ErrorKey, kind: string): JobErrorResponse
  stack(error: RecordedError, kind: string): string | null
  /** A document of a job: a value, or a `JsonText`. Null if there is none. */
  document(stored: unknown, about: RedactAbout, isFull?: boolean): DocumentResponse | null
}

// Larger documents are sent only on demand.
const MAX_INLINE_DOCUMENT_BYTES = 64 * 1024

export function createRedaction(redact: Redact, seesPayloads = true): Redaction {
  function text(text: string, about: RedactAbout): string {
    return apply(seesPayloads || about.part !== 'error' ? text : hideQueryValues(text), about)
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
    text,
    error: ({ name, message, status, code }, kind) => ({
      name,
      message: text(message, { kind, part: 'error' }),
      ...(typeof status === 'number' && { status }),
      ...(typeof code === 'string' && { code: text(code, { kind, part: 'error' }) }),
    }),
    stack(error, kind) {
      if (error.stack === null) return null
      const stack = seesPayloads ? error.stack : hideQueryValuesInStack(error.stack, error)
      return apply(stack, { kind, part: 'error' })
    },
    document(stored, about, isFull = false) {
      const json = textOf(stored)
      if (json === undefined) return null
      const bytes = Buffer.byteLength(json)
      return {
        text: bytes > MAX_INLINE_DOCUMENT_BYTES && !isFull ? null : jsonOf(json, about),
        bytes,
      }
    },
  }
}

/** The JSON text of a stored document; undefined if nothing is stored. */
function textOf(stored: unknown): string | undefined {
  if (typeof stored === 'object' && stored !== null && 'text' in stored && 'toJSON' in stored) {
    return String(stored.text)
  }
  return stored === null ? undefined : stringifyWithBigints(stored)
}
