import { isDeepStrictEqual } from 'node:util'
import { isRecord } from '../../core/objects.ts'
import { InvalidOptionError } from '../../errors.ts'

/** The same place in the stored input, in the input that the operator saw, and in the edited one. */
interface Place {
  readonly path: string
  readonly stored: unknown
  readonly shown: unknown
  readonly edited: unknown
}

/**
 * Applies an operator's changes of a redacted input to the stored one, so that nothing that came from `redact` is stored. All are
 * JSON texts. Throws `InvalidOptionError` if a change cannot be told from a mask.
 */
export function applyEdit(texts: Readonly<Record<'stored' | 'shown' | 'edited', string>>): string {
  if (texts.stored === texts.shown) return texts.edited
  const [stored, shown, edited] = [texts.stored, texts.shown, texts.edited].map(parse)
  const masks = new Set(masksOf(stored, shown))
  return JSON.stringify(merge({ path: 'input', stored, shown, edited }, masks))
}

function merge(place: Place, masks: ReadonlySet<string>): unknown {
  const { path, stored, shown, edited } = place
  if (isDeepStrictEqual(edited, shown)) return stored
  if (isMap(stored) && isMap(shown) && isMap(edited)) {
    // A field that `redact` dropped stays, and one that the operator deleted goes.
    const names = new Set([...Object.keys(edited), ...Object.keys(stored)])
    return Object.fromEntries([...names].map((name) => [name, merge(at(place, name), masks)]))
  }
  if (Array.isArray(edited) && isEditOfOneItem(place))
    return edited.map((_item, index) => merge(at(place, index), masks))
  if (edited === undefined || isOperatorsOwn(place, masks)) return edited
  throw new InvalidOptionError(
    path,
    JSON.parse(JSON.stringify(edited)),
    'the dashboard hides a part of this value, and your edit may contain its mask. Leave it as it was shown, or replace all hidden parts with real values. In a list, you can also change just one item.',
  )
}

/** Two changed items may be two swapped ones, which would get each other's hidden values. */
function isEditOfOneItem({ stored, shown, edited }: Place): boolean {
  if (!Array.isArray(stored) || !Array.isArray(shown) || !Array.isArray(edited)) return false
  if (stored.length !== shown.length || shown.length !== edited.length) return false
  return edited.filter((item, index) => !isDeepStrictEqual(item, shown[index])).length === 1
}

/** Whether a value that replaces another as a whole has nothing from `redact`. */
function isOperatorsOwn({ stored, shown, edited }: Place, masks: ReadonlySet<string>): boolean {
  const written = stringsOf(edited)
  if (isDeepStrictEqual(stored, shown)) {
    // A mask can get here only by being moved or copied. One visible text may become another.
    const known = new Set(typeof shown === 'string' ? written : stringsOf(shown))
    return written.every((text) => known.has(text) || !masks.has(text))
  }
  // The field is one that `redact` has added or renamed.
  if (stored === undefined) return false
  if (stringsOf(shown).length === 0 && !isContainer(shown)) return true
  const maskWords = new Set(addedWords(stored, shown))
  if (maskWords.size === 0 || (isContainer(shown) && !masksOnlyTexts(stored, shown))) return false
  return !written.flatMap(wordsOf).some((word) => maskWords.has(word))
}

/** The words that `shown` has more often than `stored`. */
function addedWords(stored: unknown, shown: unknown): readonly string[] {
  const [before, after] = [stored, shown].map((value) =>
    Map.groupBy(stringsOf(value).flatMap(wordsOf), (word) => word),
  )
  return [...(after ?? [])].flatMap(([word, all]) =>
    all.length > (before?.get(word)?.length ?? 0) ? word : [],
  )
}

/** Runs of letters and digits, and runs of one other character, such as `***`. */
function wordsOf(text: string): readonly string[] {
  return text.match(/[\p{L}\p{N}]+|(\S)\1*/gu) ?? []
}

/** Whether `redact` has only put texts in place of values, and has dropped nothing. */
function masksOnlyTexts(stored: unknown, shown: unknown): boolean {
  if (typeof shown === 'string' || isDeepStrictEqual(stored, shown)) return true
  if (!isContainer(stored) || !isContainer(shown)) return false
  const names = Object.keys(stored)
  return (
    names.length === Object.keys(shown).length &&
    names.every((name) => masksOnlyTexts(field(stored, name), field(shown, name)))
  )
}

/** The texts that `redact` has put into the input. */
function masksOf(stored: unknown, shown: unknown): readonly string[] {
  if (!isContainer(shown)) return typeof shown === 'string' && shown !== stored ? [shown] : []
  return Object.entries(shown).flatMap(([name, value]) => masksOf(field(stored, name), value))
}

function stringsOf(value: unknown): readonly string[] {
  if (isContainer(value)) return Object.values(value).flatMap(stringsOf)
  return typeof value === 'string' ? [value] : []
}

function at({ path, stored, shown, edited }: Place, name: string | number): Place {
  return {
    path: `${path}.${name}`,
    stored: field(stored, name),
    shown: field(shown, name),
    edited: field(edited, name),
  }
}

function field(value: unknown, name: string | number): unknown {
  return isContainer(value) && Object.hasOwn(value, name) ? Reflect.get(value, name) : undefined
}

function isContainer(value: unknown): value is object {
  return Array.isArray(value) || isMap(value)
}

function isMap(value: unknown): value is Readonly<Record<string, unknown>> {
  return isRecord(value) && !JSON.isRawJSON(value)
}

/** Numbers keep their text, because JavaScript would round an id with many digits. */
function parse(json: string): unknown {
  return JSON.parse(json, (_name, value: unknown, { source = '' }) =>
    typeof value === 'number' ? JSON.rawJSON(source) : value,
  )
}
