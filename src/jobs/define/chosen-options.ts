import { encodeOptions, storedFields, withOptions } from '../../core/job-options.ts'
import { SETTINGS, SETTINGS_OF } from './stamped-options.ts'
import type { Setting, Settings } from './stamped-options.ts'

// A job stores which settings its call passed, as `"chosen":["queue","timeoutMs"]`. That tells a
// deliberate exception from a job that lacks what its kind declares.

/** In the stored order. The expiry is missing: a call cannot remove it, so it needs no mark. */
const MARKED: readonly Setting[] = [
  ...SETTINGS.filter((name) => name !== 'priority' && !SETTINGS_OF.expires.includes(name)),
  'priority',
]

/**
 * Adds the names of the settings that a call passed to the stored options. A priority counts only if it resets
 * the kind's to the default: any other is visibly chosen, and its job needs no stored options.
 */
export function withChosen(
  options: string | null,
  passed: Settings,
  resetsPriority: boolean,
): string | null {
  const chosen = MARKED.filter((setting) =>
    setting === 'priority' ? resetsPriority : setting in passed,
  )
  return chosen.length === 0 ? options : withOptions(options, { chosen })
}

/** The settings that the call of a job passed. Empty for a job of release 0.2.0 or earlier. */
export function chosenSettings(options: string | null): readonly Setting[] {
  const { chosen } = storedFields(options)
  return Array.isArray(chosen) ? MARKED.filter((setting) => chosen.includes(setting)) : []
}

/** The inverse of `withChosen`. */
export function withoutChosen(options: string | null): string | null {
  return encodeOptions({ ...storedFields(options), chosen: undefined })
}
