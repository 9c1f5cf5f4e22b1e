import { isId } from '../../core/id.ts'
import { HIDDEN } from '../../core/secrets/secret-names.ts'
import { exactNumber, MASK, parseExactly } from './json-tokens.ts'
import type { Field, Search } from './parse-search.ts'
import { isObject } from '../../core/objects.ts'

export type InputSearch = Exclude<Search, { readonly type: 'id' }>

/** Whether an input matches. `visible` is its `visibleText`. */
export function matchesInput(search: InputSearch, visible: string): boolean {
  if (search.type === 'text') {
    const [text, substring] = [foldCase(visible), foldCase(search.substring)]
    return text.includes(substring) || text.includes(JSON.stringify(substring).slice(1, -1))
  }
  const input = parseExactly(visible)
  return search.type === 'json'
    ? someValue(input, (value) => contains(value, search.pattern))
    : search.fields.every((field) => someValue(input, (value, path) => isField(field, value, path)))
}

/** The lower case of a sigma depends on what follows it. */
function foldCase(text: string): string {
  return text.toLowerCase().replaceAll('ς', 'σ')
}

/** UUIDs and ULIDs are written in either case. */
export function isCaseless(text: string): boolean {
  return /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(text) || isId(text.toUpperCase())
}

/** Visits the values at every depth. Without recursion, as an input may be nested very deeply. */
function someValue(input: unknown, test: (value: unknown, path: string) => boolean): boolean {
  const pending: (readonly [unknown, string])[] = [[input, '']]
  for (const [value, path] of pending) {
    if (test(value, path)) return true
    if (!isObject(value)) continue
    for (const [name, member] of Object.entries(value)) {
      pending.push([member, Array.isArray(value) ? path : `${path}.${name}`])
    }
  }
  return false
}

function isField(field: Field, value: unknown, path: string): boolean {
  if (isObject(value) || !path.endsWith(`.${field.path}`)) return false
  const shown = withPlaceholders(String(value))
  if (isCaseless(field.value)) return shown.toLowerCase() === field.value.toLowerCase()
  return shown === field.value || value === exactNumber(field.value)
}

/** As PostgreSQL's `@>`, except that an empty object or array matches only an empty one. */
function contains(value: unknown, pattern: unknown): boolean {
  if (!isObject(pattern)) {
    return (typeof value === 'string' ? withPlaceholders(value) : value) === pattern
  }
  if (!isObject(value) || Array.isArray(value) !== Array.isArray(pattern)) return false
  const members = Object.entries(pattern)
  if (members.length === 0) return Object.keys(value).length === 0
  return members.every(([name, member]) =>
    Array.isArray(value)
      ? value.some((item) => contains(item, member))
      : Object.hasOwn(value, name) && contains(value[name], member),
  )
}

/** JSON that was copied from the page has placeholders. They match whatever is hidden there. */
function withPlaceholders(text: string): string {
  return text.replaceAll(MASK, HIDDEN)
}
