import { HIDDEN } from '../../core/secrets/secret-names.ts'
import { hideSecrets } from './hide-secrets.ts'

/** Describes the value that is passed to the `redact` option. */
export interface RedactAbout {
  /**
   * The kind of the job, or the stream of an event. A group is passed once for each kind of its queue. Empty for
   * a lock.
   */
  readonly kind: string
  /**
   * Which part the value is. Log lines and progress messages count as `note`, and `step` is the
   * name of a step. A step's return value is a `result`, and a signal's data is an `input`. A `key`,
   * a `group` or the name of a `lock` is hidden as a whole if the function changes it.
   */
  readonly part:
    | 'input'
    | 'result'
    | 'carry'
    | 'attachment'
    | 'error'
    | 'note'
    | 'step'
    | 'key'
    | 'group'
    | 'lock'
}

/**
 * The type of the dashboard's `redact` option. It returns what the viewer sees instead of `value`. If it throws, the value is
 * hidden and the error is logged.
 */
export type Redact = (value: unknown, about: RedactAbout) => unknown

/** The option `redact`, made safe: it never throws, and its result can be serialized. */
export interface Redactor {
  readonly redact: Redact
  readonly isDefault: boolean
}

const MAX_REPORTED = 1_000

/** Calls `report` once for each kind and part, because an open page repeats its requests. */
export function createRedactor(
  redact: Redact,
  report: (about: RedactAbout, error: unknown) => void,
): Redactor {
  const reported = new Set<string>()
  return {
    isDefault: redact === hideSecrets,
    redact(value, about) {
      try {
        const shown = redact(value, about)
        if (typeof shown !== 'string') JSON.stringify(shown)
        return shown
      } catch (error) {
        const key = `${about.part} ${about.kind}`
        if (reported.size >= MAX_REPORTED) reported.clear()
        if (!reported.has(key)) report(about, error)
        reported.add(key)
        return HIDDEN
      }
    },
  }
}
