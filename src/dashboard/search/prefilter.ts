import type { Prefilter } from '../../core/contracts/job-search.ts'
import { HIDDEN } from '../../core/secrets/secret-names.ts'
import { exactNumber, withoutTag } from './json-tokens.ts'
import { isCaseless } from './match-input.ts'
import type { InputSearch } from './match-input.ts'
import { isObject } from '../../core/objects.ts'

/** A value that a matching input has, and the name of its property. */
interface Leaf {
  readonly name: string
  readonly value: string
}

// Encoders of other languages write these as escapes, such as `\u00fc` or `\/`.
const MAY_BE_ESCAPED = /[^ -~]|["\\/<>&'+`]/
// The server folds only the case of ASCII letters, whatever its locale is.
const OTHER_CASED_LETTER = /(?![A-Za-z])\p{Changes_When_Casemapped}/gu
const MAX_PATTERNS = 4
const MAX_PATTERN_LENGTH = 200

/** What the stored text has if `matchesInput` is true. It must never exclude such an input. */
export function prefilterOf(search: InputSearch): Prefilter {
  if (search.type === 'text') {
    const part = lowerAscii(longest(search.substring.split(/["\\\p{Cc}]/u)))
    const parts = part.split(OTHER_CASED_LETTER)
    const patterns =
      parts.length === 1 ? [] : [literal(part).replaceAll(OTHER_CASED_LETTER, inAnyCase)]
    // Folding doubles the cost of a scan, and does not help to find a number.
    return { substring: longest(parts), patterns, ignoresCase: /[a-z]/i.test(search.substring) }
  }
  const all =
    search.type === 'json'
      ? leavesOf(search.pattern, '')
      : search.fields.map(({ path, value }) => ({
          name: path.split('.').at(-1) ?? '',
          value: /^-?\d+\.\d+$/.test(value) ? withoutTag(exactNumber(value)) : value,
        }))
  const leaves = all
    .map(({ name, value }) => ({ name, value: isSpelled(value) ? value : '' }))
    .toSorted((one, other) => selectivity(other) - selectivity(one))
  const caseless = leaves.find(({ value }) => isCaseless(value))
  if (caseless !== undefined) return { substring: caseless.value.toLowerCase(), ignoresCase: true }
  const [best = { name: '', value: '' }] = leaves
  return {
    substring: longest((best.value || best.name).split(MAY_BE_ESCAPED)),
    ...(isPlain(best) && {
      property: { name: best.name, start: best.value.replace(/^[ :]+/, '') },
    }),
    patterns: leaves.slice(0, MAX_PATTERNS).map(patternOf),
  }
}

export function lowerAscii(text: string): string {
  return text.replaceAll(/[A-Z]+/g, (letters) => letters.toLowerCase())
}

function inAnyCase(letter: string): string {
  const upper = letter.toUpperCase()
  const forms = [letter, upper, letter.toLowerCase(), ...(upper === 'Σ' ? ['σ', 'ς'] : [])]
  return `(?:${[...new Set(forms)].join('|')})`
}

/** False if the stored text may have something else, as for a placeholder. */
function isSpelled(value: string): boolean {
  return !value.includes(HIDDEN) && value.isWellFormed()
}

function leavesOf(value: unknown, name: string): readonly Leaf[] {
  if (!isObject(value)) return [{ name, value: withoutTag(String(value)) }]
  const members = Object.entries(value)
  if (members.length === 0) return [{ name, value: '' }]
  return members.flatMap(([key, member]) => leavesOf(member, Array.isArray(value) ? name : key))
}

/** Ids have digits, and few jobs share a long value. */
function selectivity({ value }: Leaf): number {
  return value.length + (/\d/.test(value) ? 10 : 0)
}

function isPlain({ name, value }: Leaf): boolean {
  return name !== '' && !MAY_BE_ESCAPED.test(name + value)
}

function patternOf(leaf: Leaf): string {
  if (!isPlain(leaf)) return String.raw`${literal(leaf.value)}|\\[u/]`
  // 7 is not the start of 70, but may be that of 7.0.
  const end = /^-?\d{1,100}$/.test(leaf.value) ? '[^0-9]' : ''
  const name = literal(leaf.name.slice(-MAX_PATTERN_LENGTH))
  return String.raw`${name}"\s*:\s*(\[|"?${literal(leaf.value)}${end})`
}

/** A regular expression for the start of a string in JSON text. */
function literal(text: string): string {
  const start = Array.from(text).slice(0, MAX_PATTERN_LENGTH).join('')
  return JSON.stringify(start)
    .slice(1, -1)
    .replaceAll(/[\\^$.*+?()[\]{}|]/g, String.raw`\$&`)
}

function longest(parts: readonly string[]): string {
  return parts.reduce((best, part) => (part.length > best.length ? part : best), '')
}
