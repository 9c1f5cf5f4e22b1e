import { WITHOUT_MESSAGE } from '../../core/contracts/without-message.ts'
import { stringifyWithBigints } from '../../core/json.ts'
import { findQueryValues, hideQueryValuesInStack } from '../../core/query-errors.ts'
import { hideInError } from '../../core/secrets/hide-in-text.ts'
import { HIDDEN } from '../../core/secrets/secret-names.ts'
import { errorKey } from '../../index.ts'
import type { ErrorKey, JobTexts, RecordedError } from '../../index.ts'
import type { DocumentResponse, JobErrorResponse, RunErrorResponse } from '../api-types/jobs.ts'
import type { Redacted } from '../api-types/values.ts'
import { changedParts } from './changed-parts.ts'
import { hideInJson } from './hide-in-json.ts'
import type { RedactAbout, Redactor } from './redactor.ts'
import { repeatsHiddenValue, repeatsSecret } from './repeats-hidden-value.ts'

/** What a viewer who may not see payloads reads instead of the message of an error. */
export const HIDDEN_MESSAGE = 'message hidden, as it may quote payloads'

export const HIDDEN_VALUE: Redacted = mark(HIDDEN)

/**
 * Users' values as one viewer sees them. This file is the only source of the type `Redacted`, and routes have no other access to
 * `redact`. Null stands for a value that the viewer may not see.
 */
export interface Redaction {
  /** Whether `redact` is `hideSecrets`, which treats all kinds alike, and works on the start of a document too. */
  readonly isDefault: boolean
  /** Whether failures may be grouped by their cause. The cause in a child job does not say of which kind it is. */
  readonly followsCauses: boolean
  /** To be spread last into the options of `jobs.failures` and the `error` of a filter, so that these reveal no more. */
  readonly comparison: { readonly [WITHOUT_MESSAGE]: boolean; readonly byCause?: false }
  /** The text of an error or a note, or the name of a step. `whole` is the error that it is a part of. */
  text(text: string, about: RedactAbout, whole?: string): Redacted
  note(text: string | null | undefined, kind: string): Redacted | null
  /** No pattern finds every value in a message, so a viewer who may not see payloads gets only the name, code and status. */
  error(error: ErrorTexts, kind: string): JobErrorResponse
  runError(error: RecordedError | null, kind: string): RunErrorResponse | null
  /** Redacts JSON text. */
  json(stored: string, about: RedactAbout): Redacted
  /** A document of a job: a value, or a `JsonText`. Null also if there is none. */
  document(stored: unknown, about: RedactAbout, isFull?: boolean): DocumentResponse | null
  /** A chunk of live output, which each of these kinds redacts in turn. */
  chunk(value: unknown, kinds: readonly string[]): { text: Redacted; isText: boolean }
  /**
   * A dedup or outbox key, or `hidden`. It usually comes from the input, and is also hidden if it repeats a hidden value of that.
   * A caller that has not redacted the input passes only its stored text.
   */
  key(key: string | null, kind: string, input: InputTexts | string): Redacted | null
  /** A group, a lock name or a declared key, if none of these kinds hides it. A masked name would be sent back as a real one. */
  name(name: string, part: 'group' | 'lock' | 'key', kinds: readonly string[]): Redacted | null
}

type ErrorTexts = ErrorKey & Partial<Pick<RecordedError, 'causes' | 'stack'>>

/** The JSON text of an input, or of its start, before and after redaction. */
export interface InputTexts {
  readonly stored: string
  readonly shown: string
}

// Larger documents are sent only on demand.
const MAX_INLINE_DOCUMENT_BYTES = 64 * 1024

export function createRedaction({ redact, isDefault }: Redactor, seesPayloads: boolean): Redaction {
  function apply(value: unknown, part: RedactAbout['part'], kinds: readonly string[]): unknown {
    if (!seesPayloads && part !== 'step' && part !== 'error') return HIDDEN
    return kinds.reduce((shown, kind) => redact(shown, { kind, part }), value)
  }

  /** A parent's error quotes that of its child, so the rules of both kinds apply. */
  function applyToText(text: string, { kind, part }: RedactAbout, whole = text): Redacted {
    const quoted = isDefault ? [] : quotedKinds(whole)
    if (quoted.some((each) => PLACEHOLDER.test(each))) return HIDDEN_VALUE
    return textOfValue(apply(text, part, [...new Set([...quoted, kind])]))
  }

  function text(text: string, about: RedactAbout, whole?: string): Redacted {
    if (!seesPayloads && about.part === 'error') return mark(HIDDEN_MESSAGE)
    return applyToText(text, about, whole)
  }

  function json(stored: string, { kind, part }: RedactAbout): Redacted {
    // Works on the JSON text, so that only the secrets change.
    if (isDefault && seesPayloads) return mark(hideInJson(stored))
    const value: unknown = JSON.parse(stored)
    const before = JSON.stringify(value)
    const after = JSON.stringify(apply(value, part, [kind])) ?? 'null'
    return mark(after === before ? stored : after)
  }

  function error(error: ErrorTexts, kind: string, whole = wholeText(error)): JobErrorResponse {
    const { name, message, status } = error
    const about = { kind, part: 'error' } as const
    // Without a message, the code of a cause is all that explains an error such as "fetch failed".
    const { code } = seesPayloads ? error : errorKey(error)
    return {
      name,
      message: text(message, about, whole),
      ...(typeof status === 'number' && { status }),
      // The code of a parent is not quoted from its child, and stays equal in its group.
      ...(typeof code === 'string' && { code: applyToText(code, about) }),
    }
  }

  function stackOf(error: RecordedError, kind: string): Redacted | null {
    // A stack repeats the message, whose lines may look like frames.
    if (error.stack === null || !seesPayloads) return null
    if (isDefault) return mark(hideInError(error).stack ?? '')
    const about = { kind, part: 'error' } as const
    const whole = wholeText(error)
    const shown = applyToText(error.stack, about, whole)
    const [values] = findQueryValues(error.stack)
    if (values === undefined || !HIDDEN_TO_THE_END.test(shown)) return shown
    // `redact` has called `hideSecrets`, which takes the frames and causes after a query for its values.
    const rest = hideQueryValuesInStack(error.stack, error).slice(values.start + HIDDEN.length)
    return mark(shown + applyToText(rest, about, whole))
  }

  function repeatsInput(key: string, kind: string, input: InputTexts | string): boolean {
    if (typeof input !== 'string') return repeatsHiddenValue(key, input)
    if (isDefault) return repeatsSecret(key, input)
    return repeatsHiddenValue(key, { stored: input, shown: json(input, { kind, part: 'input' }) })
  }

  const followsCauses = isDefault || !seesPayloads
  return {
    isDefault,
    followsCauses,
    comparison: { [WITHOUT_MESSAGE]: !seesPayloads, ...(!followsCauses && { byCause: false }) },
    text,
    note: (value, kind) =>
      typeof value === 'string' && seesPayloads ? text(value, { kind, part: 'note' }) : null,
    json,
    error: (value, kind) => error(value, kind),
    runError(value, kind) {
      if (value === null) return null
      const causes = value.causes?.map((cause) => error(cause, kind, wholeText(value)))
      return { ...error(value, kind), stack: stackOf(value, kind), ...(causes && { causes }) }
    },
    document(stored, about, isFull = false) {
      const source = seesPayloads ? jsonTextOf(stored) : undefined
      if (source === undefined) return null
      const bytes = Buffer.byteLength(source)
      if (bytes > MAX_INLINE_DOCUMENT_BYTES && !isFull) return { text: null, bytes }
      const shown = json(source, about)
      const redacted = changedParts(shown, source).map(({ start, end }) => [start, end] as const)
      return { text: shown, bytes, ...(redacted.length > 0 && { redacted }) }
    },
    chunk(value, kinds) {
      const shown = apply(value, 'result', kinds)
      return { text: textOfValue(shown), isText: typeof shown === 'string' }
    },
    key(key, kind, input) {
      if (key === null || !seesPayloads) return null
      const isShown = apply(key, 'key', [kind]) === key && !repeatsInput(key, kind, input)
      return mark(isShown ? key : HIDDEN)
    },
    name(name, part, kinds) {
      const asked = kinds.length === 0 ? [''] : kinds
      const isShown = seesPayloads && asked.every((kind) => apply(name, part, [kind]) === name)
      return isShown ? mark(name) : null
    },
  }
}

export function inputTextsOf(
  { kind, input }: Pick<JobTexts, 'kind' | 'input'>,
  redaction: Redaction,
): InputTexts {
  const stored = jsonTextOf(input) ?? 'null'
  return { stored, shown: redaction.json(stored, { kind, part: 'input' }) }
}

/** Shortens or joins texts that are redacted already. */
export function rewrite(
  texts: readonly Redacted[],
  change: (texts: readonly string[]) => string,
): Redacted {
  return mark(change(texts))
}

function mark(text: string): Redacted {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the only place that creates this type
  return text as Redacted
}

function textOfValue(shown: unknown): Redacted {
  return mark(typeof shown === 'string' ? shown : (JSON.stringify(shown) ?? ''))
}

const HIDDEN_TO_THE_END = new RegExp(String.raw`(?:params: |row contains |\)=)${HIDDEN}$`)

// The words of `CallFailedError`. Its message names each level of children before it quotes their error.
const QUOTED_CHILD = /child job of kind "(.{1,200}?)" is (?:dead|cancelled)/g
// In the key of a group of failures, these stand for parts of the kind too.
const PLACEHOLDER = /[#<]/

/** The kinds whose errors a text quotes, the innermost first. */
function quotedKinds(text: string): readonly string[] {
  return Array.from(text.matchAll(QUOTED_CHILD), ([, kind = '']) => kind).toReversed()
}

function wholeText({ message, causes = [], stack }: ErrorTexts): string {
  return [message, ...causes.map((cause) => cause.message), stack ?? ''].join('\n')
}

/** The JSON text of a stored document; undefined if nothing is stored. */
function jsonTextOf(stored: unknown): string | undefined {
  if (typeof stored === 'object' && stored !== null && 'text' in stored && 'toJSON' in stored) {
    return String(stored.text)
  }
  return stored === null ? undefined : stringifyWithBigints(stored)
}
