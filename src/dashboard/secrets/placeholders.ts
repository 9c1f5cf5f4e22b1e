import { HIDDEN } from '../../core/secrets/secret-names.ts'
import type { DocumentResponse } from '../api-types/jobs.ts'
import { JSON_TOKEN } from '../search/json-tokens.ts'

/** A string in JSON text, and the last property name before it. Both have their quotes. */
interface NamedString {
  readonly name: string
  readonly value: string
  readonly start: number
}

/**
 * Whether an edit of a redacted document still has a placeholder instead of a secret. A copy with it would fail later, with
 * no hint of the cause. `edited` must be valid JSON.
 */
export function keepsPlaceholder(
  { text, redacted = [] }: DocumentResponse,
  edited: string,
): boolean {
  const starts = new Set(redacted.map(([start]) => start))
  const redactedNames = new Set<string>()
  // How often the document has the word as a real value.
  const real = new Map<string, number>()
  for (const { name, value, start } of stringsOf(text ?? '')) {
    if (!value.includes(HIDDEN)) continue
    if (starts.has(start)) redactedNames.add(name)
    else real.set(name + value, (real.get(name + value) ?? 0) + 1)
  }
  const strings = stringsOf(edited)
  const names = new Set(strings.map(({ name }) => name))
  const mayBeRenamed = [...redactedNames].some((name) => !names.has(name))
  return strings.some(({ name, value }) => {
    if (!value.includes(HIDDEN)) return false
    const left = real.get(name + value) ?? 0
    real.set(name + value, left - 1)
    return left <= 0 && (mayBeRenamed || redactedNames.has(name))
  })
}

function stringsOf(json: string): readonly NamedString[] {
  const tokens = [...json.trimEnd().matchAll(JSON_TOKEN)]
  let name = ''
  return tokens.flatMap(({ 0: match, 1: value = '', index }, at) => {
    if (!value.startsWith('"')) return []
    if (tokens[at + 1]?.[1] !== ':')
      return { name, value, start: index + match.length - value.length }
    name = value
    return []
  })
}
