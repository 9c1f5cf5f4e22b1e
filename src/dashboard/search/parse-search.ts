import { isId } from '../../core/id.ts'
import { depthOf } from '../../core/json-text.ts'
import { InvalidOptionError } from '../../errors.ts'
import { MASK, parseExactly } from './json-tokens.ts'
import { isObject } from '../../core/objects.ts'

/** What the text of a search box means. `text` is also compared with dedup keys, which may look like a field or JSON. */
export type Search = { readonly text: string } & (
  | { readonly type: 'id'; readonly ids: readonly string[] }
  | { readonly type: 'field'; readonly fields: readonly Field[] }
  | { readonly type: 'json'; readonly pattern: unknown; readonly json: string }
  | { readonly type: 'text'; readonly substring: string }
)

/** `customer.id=7` */
export interface Field {
  /** Property names, separated by dots. */
  readonly path: string
  readonly value: string
}

const MAX_SEARCH_LENGTH = 20_000
const MAX_DEPTH = 100

// Chat programs and mail add these to copied text.
const INVISIBLE = /[\u200B\u2060\uFEFF\u202A-\u202E\u2066-\u2069]/g
const AS_TEXT = /^text:\s+([^]+)$/
const QUOTED = /^(?:"([^"]*)"|'([^']*)'|`([^`]*)`|“([^”]*)”|‘([^’]*)’),?$/
const PATH = String.raw`[\p{L}_$][\p{L}\p{N}_$-]*(?:\.[\p{L}\p{N}_$-]+|\[\d*\])*`
// Not `YWRh==`, which is Base64.
const FIELD = new RegExp(String.raw`^(${PATH})\s*=\s*([^=\s][^]*)$`, 'u')
// As `console.log` prints it. With any other value it is a sentence: `Error: timeout`.
const LOGGED_FIELD = new RegExp(String.raw`^(${PATH}):\s+(-?[\d.]+|'[^']*'|"[^"]*"),?$`, 'u')
const BETWEEN_FIELDS = new RegExp(String.raw`(?<!\s)\s+(?=${PATH}=[^=\s])`, 'u')

/** Throws `InvalidOptionError`. */
export function parseSearch(pasted: string): Search {
  if (pasted.length > MAX_SEARCH_LENGTH) {
    reject(pasted, `it has over ${MAX_SEARCH_LENGTH} characters. Search for a part of it.`)
  }
  checkSearchable('search', pasted)
  const text = pasted.replaceAll(INVISIBLE, '').trim()
  const [, literal] = AS_TEXT.exec(text) ?? []
  const substring = literal ?? unquoted(text)
  if (substring.trim() === '') {
    reject(pasted, 'it is blank. Pass an id, a key, name=value, JSON or text, or leave it out.')
  }
  if (literal !== undefined) return { type: 'text', text, substring }
  const ids = (text.match(/[^\s,;"'`“”‘’[\]]+/g) ?? []).map((word) => word.toUpperCase())
  if (ids.length > 0 && ids.every(isId)) return { type: 'id', text, ids: [...new Set(ids)] }
  const fields = parseFields(text.replace(LOGGED_FIELD, '$1=$2'))
  return parseJson(text) ?? (fields && { ...fields, text }) ?? { type: 'text', text, substring }
}

/** JSON as the page prints it, with spaces. It is not a substring of the stored text. Undefined for any other text. */
export function parsePrintedJson(text: string): Search | undefined {
  if (!text.includes('": ') || text.length > MAX_SEARCH_LENGTH) return undefined
  checkSearchable('text', text)
  return parseJson(text.trim())
}

/** Throws `InvalidOptionError`. */
export function checkSearchable(option: string, text: string): void {
  if (text.isWellFormed() && !text.includes(MASK)) return
  throw new InvalidOptionError(option, text, 'pass a string without U+0000 and lone surrogates.')
}

function reject(text: string, message: string): never {
  throw new InvalidOptionError('search', text, message)
}

function unquoted(text: string): string {
  const groups = QUOTED.exec(text)?.slice(1)
  return groups?.join('') ?? text
}

/** An object, an array, or some properties without their braces. */
function parseJson(text: string): Search | undefined {
  const pasted = text.replace(/,$/, '')
  const repaired = pasted.replaceAll(/[“”]/g, '"').replaceAll('\u00A0', ' ')
  const json = [pasted, repaired]
    .map((each) => (each.startsWith('"') ? `{${each}}` : each))
    .find(isJsonContainer)
  if (json === undefined) return undefined
  if (depthOf(json) > MAX_DEPTH) {
    reject(text, `it is nested more than ${MAX_DEPTH} levels deep. Search for a part of it.`)
  }
  return { type: 'json', text, json, pattern: parseExactly(json) }
}

/** An empty one would match every job. */
function isJsonContainer(text: string): boolean {
  try {
    const value: unknown = JSON.parse(text)
    return isObject(value) && Object.keys(value).length > 0
  } catch {
    return false
  }
}

function parseFields(text: string): Search | undefined {
  const whole = FIELD.exec(text)
  if (whole === null) return undefined
  const parts = QUOTED.test(whole[2] ?? '') ? [text] : text.split(BETWEEN_FIELDS)
  const fields = parts.map((part) => {
    const [, path = '', value = ''] = FIELD.exec(part) ?? []
    // An index stands for any item.
    const names = path.replaceAll(/\[\d*\]/g, '')
    return { path: names, value: unquoted(value.replace(/,$/, '')) }
  })
  return fields.some(({ path }) => path === '') ? undefined : { type: 'field', text, fields }
}
