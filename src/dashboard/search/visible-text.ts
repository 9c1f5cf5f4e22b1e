import { hideInText } from '../../core/secrets/hide-in-text.ts'
import { HIDDEN } from '../../core/secrets/secret-names.ts'
import { changedParts } from '../secrets/changed-parts.ts'
import { MASK } from './json-tokens.ts'

/**
 * The stored JSON text with a mask in place of everything that redaction changed. A search reads this text and not the
 * redacted one: `"pin":"h` would match the placeholder, and then pass the prefilter only if the secret begins with h.
 */
export function visibleText(stored: string, redacted: string): string {
  let visible = ''
  let copied = 0
  for (const { start, end, other } of changedParts(stored, redacted)) {
    visible += stored.slice(copied, start) + visiblePart(stored.slice(start, end), other)
    copied = end
  }
  return visible + stored.slice(copied)
}

// As long as the placeholder, so that positions stay the same.
const STAND_IN = 'x'.repeat(HIDDEN.length)

function visiblePart(part: string, shown: unknown): string {
  if (!part.startsWith('"') || typeof shown !== 'string' || shown === HIDDEN) return MASK
  const value = String(JSON.parse(part))
  // Only the default rules are known to keep the text around their placeholders.
  if (shown !== hideInText(value)) return MASK
  // The value may itself have the word of the placeholder.
  const marked = hideInText(value.replaceAll(HIDDEN, STAND_IN))
  const masked = shown.replaceAll(HIDDEN, (word, at: number) =>
    marked.startsWith(STAND_IN, at) ? word : MASK,
  )
  const parts = masked.split(MASK).map((each) => JSON.stringify(each).slice(1, -1))
  return `"${parts.join(MASK)}"`
}
