import { isDeepStrictEqual } from 'node:util'
import { messageOf } from '../../core/error-message.ts'
import { isRecord } from '../../core/objects.ts'
import { HttpError } from '../http-error.ts'

/** The same place in the stored input, in the input that the operator saw, and in the edited one. */
interface Place {
  readonly path: string
  readonly stored: unknown
  readonly shown: unknown
  readonly edited: unknown
}

/** What a merge knows about the whole input. */
interface Edit {
  readonly masks: ReadonlySet<string>
  /** The places at which the operator has added something. */
  readonly added: Place[]
  removesHidden: boolean
}

/**
 * Applies an operator's changes of a redacted input to the stored one, so that nothing that came from `redact` is stored. All are
 * JSON texts. Throws if a change cannot be told from a mask.
 */
export function applyEdit(texts: Readonly<Record<'stored' | 'shown' | 'edited', string>>): string {
  if (texts.stored === texts.shown) return texts.edited
  const [stored, shown, edited] = [parse(texts.stored), parse(texts.shown), parseEdit(texts.edited)]
  const root = { path: 'input', stored, shown, edited }
  const edit: Edit = { masks: masksOf(stored, shown), added: [], removesHidden: false }
  const merged = merge(root, edit)
  // A field may have been moved or renamed, and its mask need not be a text.
  const [added] = edit.added
  if (edit.removesHidden && added !== undefined) throw refusal(added)
  return JSON.stringify(merged)
}

function merge(place: Place, edit: Edit): unknown {
  const { stored, shown, edited } = place
  if (isDeepStrictEqual(edited, shown)) return stored
  if (isMap(stored) && isMap(shown) && isMap(edited)) {
    // A field that `redact` dropped stays, and one that the operator deleted goes.
    const names = [...new Set([edited, stored, shown].flatMap((map) => Object.keys(map)))]
    const hasCopiedName = names.some((name) => edit.masks.has(name) && !Object.hasOwn(shown, name))
    if (mayBeSwapped(names.map((name) => at(place, name))) || hasCopiedName) throw refusal(place)
    return Object.fromEntries(names.map((name) => [name, merge(at(place, name), edit)]))
  }
  if (Array.isArray(edited) && isEditOfOneItem(place))
    return edited.map((_item, index) => merge(at(place, index), edit))
  const isVisible = isDeepStrictEqual(stored, shown)
  // The name is one that `redact` has added or masked.
  if (!isVisible && stored === undefined) throw refusal(place)
  if (edited === undefined) edit.removesHidden ||= !isVisible
  else if (!(isVisible ? addsNoMask(place, edit.masks) : replacesAllMasks(place)))
    throw refusal(place)
  else if (shown === undefined || (isVisible && isContainer(edited))) edit.added.push(place)
  return edited
}

function refusal({ path }: Place): HttpError {
  const message = `The dashboard hides a part of this input, and your edit may contain its mask, or move it: see ${path}. Change one object at a time, and leave hidden values as they are shown or replace them. Otherwise enqueue a new job.`
  return new HttpError(400, 'INVALID_INPUT', message)
}

/** Two changed objects with hidden values may have been swapped, and would get each other's. */
function mayBeSwapped(fields: readonly Place[]): boolean {
  const changed = fields.filter(isChangedAroundHidden)
  // Unless the operator has replaced all of those values. That check reads a whole object, so it is the last one.
  return changed.length > 1 && changed.filter((each) => !replacesAllMasks(each)).length > 1
}

function isChangedAroundHidden({ stored, shown, edited }: Place): boolean {
  if (!isContainer(shown) || !isContainer(edited)) return false
  return !isDeepStrictEqual(stored, shown) && !isDeepStrictEqual(edited, shown)
}

/** Two changed items may be two swapped ones too. */
function isEditOfOneItem({ stored, shown, edited }: Place): boolean {
  if (!Array.isArray(stored) || !Array.isArray(shown) || !Array.isArray(edited)) return false
  if (stored.length !== shown.length || shown.length !== edited.length) return false
  return edited.filter((item, index) => !isDeepStrictEqual(item, shown[index])).length === 1
}

/** Whether the change of a visible value has copied no mask from elsewhere. */
function addsNoMask({ shown, edited }: Place, masks: ReadonlySet<string>): boolean {
  const added = new Set(textsOf(edited)).difference(new Set(textsOf(shown)))
  return added.isDisjointFrom(masks) && !addedWords(shown, edited).some((word) => masks.has(word))
}

/** Whether a value that replaces a hidden one has nothing from `redact`. */
function replacesAllMasks({ stored, shown, edited }: Place): boolean {
  if (typeof shown !== 'string' && !isContainer(shown)) return true
  const maskWords = new Set(addedWords(stored, shown))
  if (maskWords.size === 0 || !masksOnlyTexts(stored, shown)) return false
  return !textsOf(edited)
    .flatMap(wordsOf)
    .some((word) => maskWords.has(word))
}

/** The words that `shown` has more often than `stored`. */
function addedWords(stored: unknown, shown: unknown): readonly string[] {
  const [before, after] = [stored, shown].map((value) =>
    Map.groupBy(textsOf(value).flatMap(wordsOf), (word) => word),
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

/** The texts and names that `redact` has put into the input, and their new words. A single character occurs by chance. */
function masksOf(stored: unknown, shown: unknown): ReadonlySet<string> {
  const real = new Set(textsOf(stored))
  const words = addedWords(stored, shown).filter((word) => word.length > 1)
  return new Set([...textsOf(shown).filter((text) => !real.has(text)), ...words])
}

/** All strings and property names. */
function textsOf(value: unknown): readonly string[] {
  if (Array.isArray(value)) return value.flatMap(textsOf)
  if (isMap(value)) return [...Object.keys(value), ...Object.values(value).flatMap(textsOf)]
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

function parseEdit(json: string): unknown {
  try {
    return parse(json)
  } catch (error) {
    throw new HttpError(400, 'INVALID_INPUT', `The input is not valid JSON: ${messageOf(error)}`)
  }
}

/** Numbers keep their text, because JavaScript would round an id with many digits. */
function parse(json: string): unknown {
  return JSON.parse(json, (_name, value: unknown, { source = '' }) =>
    typeof value === 'number' ? JSON.rawJSON(source) : value,
  )
}
