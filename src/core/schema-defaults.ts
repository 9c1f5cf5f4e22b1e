import { decodeJson, isPlainJson } from './json.ts'
import { isRecord } from './objects.ts'
import {
  findChanges,
  hasValueAt,
  mayChangeValues,
  runTrials,
  runTrialsAsync,
  tryStringify,
  tryValidate,
  valueAt,
  withValues,
} from './schema-changes.ts'
import type { Change, Trial, Trials } from './schema-changes.ts'
import type { Schema } from './schema.ts'
import { fits } from './text.ts'

// Each reader parses a stored value again, so a default such as a UUID or the current time would change in every run.
// Defaults are therefore stored with the value (ADR 81).

// A transform may add any number of fields, and each group can cost two validations.
const MAX_GROUPS = 50

interface Parsed {
  readonly text: string
  readonly output: unknown
  readonly changes: readonly Change[]
}

/**
 * The text to store: `text` with the defaults that the schema has applied in `output`. Null stands for no value.
 * If the schema is asynchronous, `output` and the result are promises. It fails only if `output` rejects.
 */
export function withDefaults<Text extends string | null>(
  schema: Schema | null | undefined,
  text: Text,
  output: unknown,
): Text | string | Promise<Text | string> {
  if (!mayChangeValues(schema)) return output instanceof Promise ? output.then(() => text) : text
  return output instanceof Promise
    ? output.then((value) => runTrialsAsync(schema, findDefaults(text, value)))
    : runTrials(schema, findDefaults(text, output))
}

function* findDefaults<Text extends string | null>(
  text: Text,
  output: unknown,
): Trials<Text | string> {
  const json = text ?? 'null'
  const input = decodeJson(json)
  const changes = findChanges(input, output)
  if (!changes.some(isAdded)) return text
  // Encoding a `JsonText` again could change its numbers.
  if (tryStringify(input) !== json) return text
  return yield* fill({ text: json, output, changes }, text)
}

/**
 * `withDefaults` for the result of a step. The step has had its effect, so neither an invalid result, an
 * asynchronous schema nor the size of the defaults may hold up its record.
 */
export function withDefaultsAtOnce(
  schema: Schema | undefined,
  text: string | null,
  maxBytes: number,
): string | null {
  if (!mayChangeValues(schema)) return text
  const result = tryValidate(schema, text === null ? undefined : decodeJson(text))
  if (result === undefined || result.issues !== undefined) return text
  const filled = runTrials(schema, findDefaults(text, result.value))
  return filled !== null && fits(filled, maxBytes) ? filled : text
}

export function hasAddedFields(input: unknown, output: unknown): boolean {
  return findChanges(input, output).some(isAdded)
}

// Some defaults also replace null. Only plain JSON counts, because `readBack` cannot compare the hidden state of an
// instance, such as a Temporal value. A `Date` is the exception: it is compared by its time.
function isAdded({ before, after }: Change): boolean {
  return (before === undefined || before === null) && isPlainJson(after)
}

function* fill<Text>(parsed: Parsed, unchanged: Text): Trials<Text | string> {
  const added = parsed.changes.filter(isAdded).map((field) => ({ field, leaves: leavesOf(field) }))
  const allLeaves = added.flatMap(({ leaves }) => leaves)
  const read = new Set(yield* findRead(parsed.text, allLeaves))
  const defaults = added.flatMap(({ field, leaves }) =>
    leaves.every((leaf) => read.has(leaf)) ? [field] : [],
  )
  if (defaults.length === 0) return unchanged
  let filled = yield* readBack(parsed, defaults)
  if (filled !== undefined) return filled
  // One of them cannot be stored. The others still are.
  let stored: readonly Change[] = []
  for (const group of groupsOf(defaults)) {
    const text = yield* readBack(parsed, [...stored, ...group])
    if (text !== undefined) [filled, stored] = [text, [...stored, ...group]]
  }
  return filled ?? unchanged
}

function leavesOf(field: Change): readonly Change[] {
  const { path, after } = field
  const entries = isRecord(after)
    ? Object.entries(after).filter(([, value]) => value !== undefined)
    : []
  if (entries.length === 0) return [field]
  return entries.flatMap(([key, value]) =>
    leavesOf({ ...field, path: [...path, key], after: value }),
  )
}

/**
 * The added fields that the schema reads from its input. It computes the others anyway, and they may be secret, such
 * as a decrypted token. A value of the wrong type tells them apart: the schema rejects it, or returns something else.
 */
function* findRead(text: string, added: readonly Change[]): Trials<readonly Change[]> {
  const result = yield withWrongTypes(text, added)
  if (result !== undefined && result.issues === undefined) return affected(added, result)
  const rejected = rejectedPaths(result)
  if (added.every(({ path }) => rejected.has(path.join('.')))) return added
  const read: (readonly Change[])[] = []
  for (const group of groupsOf(added)) read.push(affected(group, yield withWrongTypes(text, group)))
  return read.flat()
}

function withWrongTypes(text: string, fields: readonly Change[]): unknown {
  return withValues(text, fields, ({ after }) => (typeof after === 'object' ? true : []))
}

function affected(fields: readonly Change[], result: Trial): readonly Change[] {
  if (result !== undefined && result.issues === undefined)
    return fields.filter(({ path, after }) => !hasValueAt(result.value, path, after))
  const rejected = rejectedPaths(result)
  // A union reports the issue for the whole object.
  return fields.filter(({ path }) =>
    [0, ...path].some((_, end) => rejected.has(path.slice(0, end).join('.'))),
  )
}

function rejectedPaths(result: Trial): ReadonlySet<string> {
  return new Set(
    result?.issues?.map(({ path = [] }) =>
      Array.from(path, (part) => String(typeof part === 'object' ? part.key : part)).join('.'),
    ),
  )
}

/** The same field of all items of an array or record is one group. */
function groupsOf(fields: readonly Change[]): readonly (readonly Change[])[] {
  const groups = new Map<string, Change[]>()
  for (const field of fields) {
    const name = `${field.path.length}:${field.path.at(-1)}`
    const group = groups.get(name)
    if (group === undefined) groups.set(name, [field])
    else group.push(field)
  }
  return [...groups.values()].slice(0, MAX_GROUPS)
}

/** The text with these fields. Undefined: a reader would get another output, as after `.default(5).transform(double)`. */
function* readBack(
  { text, output, changes }: Parsed,
  fields: readonly Change[],
): Trials<string | undefined> {
  const filled = tryStringify(withValues(text, fields, ({ after }) => after))
  if (filled === undefined) return undefined
  const result = yield decodeJson(filled)
  if (result === undefined || result.issues !== undefined) return undefined
  const differs = (value: unknown, { path }: Change): boolean =>
    !hasValueAt(value, path, valueAt(output, path))
  if (fields.some((field) => differs(result.value, field))) return undefined
  // The last are fields that have disappeared, because the default has selected another member of a union.
  const others = [
    ...changes,
    ...findChanges(decodeJson(filled), result.value),
    ...findChanges(result.value, output),
  ].filter((field) => differs(result.value, field))
  if (others.length === 0) return filled
  // They may differ in every read anyway, like a `Date` that cannot be stored.
  const again = yield decodeJson(text) ?? undefined
  if (again === undefined || again.issues !== undefined) return undefined
  return others.every((field) => differs(again.value, field)) ? filled : undefined
}
