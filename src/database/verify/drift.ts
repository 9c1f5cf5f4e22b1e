import type { CatalogueObject, ExpectedObject } from './catalogue.ts'
import { migrationCommand } from '../migrate/migration-command.ts'
import { namespaceText } from '../migrate/migration-history.ts'
import type { DatabaseProblem } from '../migrate/migration-history.ts'
import { quoted } from '../namespace.ts'
import type { Namespace } from '../namespace.ts'

/**
 * Finds objects that were changed manually since the migrations ran. Every table, view, column,
 * index and function must be as the migrations created it. Additions are allowed, such as an index
 * for reports or a column with a default, unless they make writes of Millrace fail. Each problem
 * has the SQL that solves it.
 */
export function findDrift(
  expected: readonly ExpectedObject[],
  live: readonly CatalogueObject[],
  namespace: Namespace,
): readonly DatabaseProblem[] {
  const existing = new Map(live.map((object) => [objectKey(object), object]))
  const known = new Set(expected.map(objectKey))
  const uniqueKeys = new Set(expected.map(uniqueColumnsOf).filter((rows) => rows !== ''))
  const isMissing = (table: string): boolean =>
    !existing.has(`table ${table}`) && !existing.has(`view ${table}`)
  return [
    ...expected
      .filter((object) => !belongsToMissing(object, isMissing))
      .flatMap((object) => changed(object, existing.get(objectKey(object)), namespace)),
    ...live
      .filter((object) => !known.has(objectKey(object)) && !uniqueKeys.has(uniqueColumnsOf(object)))
      .flatMap((object) => blockingAddition(object, namespace)),
  ]
}

function objectKey({ what, name }: CatalogueObject): string {
  return `${what} ${name}`
}

/**
 * The table and columns of a unique index, without its name and validity. REINDEX CONCURRENTLY
 * builds a copy beside each index (`jobs_pkey_ccnew`) and leaves it there when it is cancelled. A
 * copy rejects no rows that the first index allows.
 */
function uniqueColumnsOf({ what, definition }: CatalogueObject): string {
  const [, rows = ''] =
    /^(?:unique index|primary key) (on .*?)(?: invalid)?$/s.exec(definition) ?? []
  return what === 'index' ? rows : ''
}

// A missing table is reported once, not again for each of its columns and indexes.
function belongsToMissing(object: CatalogueObject, isMissing: (table: string) => boolean): boolean {
  if (object.what === 'column') return isMissing(tableOf(object))
  return object.what === 'index' && isMissing(tableOf(object))
}

function changed(
  expected: CatalogueObject,
  live: CatalogueObject | undefined,
  namespace: Namespace,
): readonly DatabaseProblem[] {
  if (live?.definition === expected.definition) return []
  const name = fullName(expected, namespace)
  const what =
    live === undefined
      ? `${name} is missing (the migrations created ${shown(expected)})`
      : `${name} was changed: it is ${shown(live)}, the migrations created ${shown(expected)}`
  return [{ code: 'drifted', what, command: cure(expected, live, namespace) }]
}

function blockingAddition(
  object: CatalogueObject,
  namespace: Namespace,
): readonly DatabaseProblem[] {
  const name = fullName(object, namespace)
  if (object.what === 'column' && isRequired(object.definition)) {
    const what = `${name} was not created by the migrations and has no default, so every insert fails`
    const table = objectName(namespace, tableOf(object))
    const command = `alter table ${table} alter column ${quoted(columnOf(object))} drop not null`
    return [{ code: 'drifted', what, command }]
  }
  if (object.what === 'index' && object.definition.startsWith('unique ')) {
    const what = `${name} was not created by the migrations and rejects rows that they allow`
    return [{ code: 'drifted', what, command: `drop index ${objectName(namespace, object.name)}` }]
  }
  return []
}

function isRequired(definition: string): boolean {
  return definition.endsWith(' not null') && !/ (default|generated) /.test(definition)
}

function cure(
  expected: CatalogueObject,
  live: CatalogueObject | undefined,
  namespace: Namespace,
): string {
  switch (expected.what) {
    case 'column':
      return columnCure(expected, live, namespace)
    case 'index':
      return indexCure(expected, live, namespace)
    case 'table':
    case 'view':
    case 'function':
      // No single command restores these. The exported migrations show how they are created.
      return migrationCommand(namespace, 'export --to millrace-sql')
    default:
      return expected.what satisfies never
  }
}

function columnCure(
  expected: CatalogueObject,
  live: CatalogueObject | undefined,
  namespace: Namespace,
): string {
  const table = `alter table ${objectName(namespace, tableOf(expected))}`
  const column = quoted(columnOf(expected))
  if (live === undefined) return `${table} add column ${column} ${expected.definition}`
  const actual = columnParts(live.definition)
  const original = columnParts(expected.definition)
  const steps = [
    actual.type === original.type ? '' : `alter column ${column} type ${original.type}`,
    actual.fill === original.fill ? '' : `alter column ${column} ${fillCure(original.fill)}`,
    actual.isNotNull === original.isNotNull
      ? ''
      : `alter column ${column} ${original.isNotNull ? 'set' : 'drop'} not null`,
  ]
  return `${table} ${steps.filter((step) => step !== '').join(', ')}`
}

function fillCure(fill: string): string {
  if (fill === '') return 'drop default'
  return fill.startsWith('generated ') ? `add ${fill}` : `set ${fill}`
}

function columnParts(definition: string): ColumnParts {
  const isNotNull = definition.endsWith(' not null')
  const text = isNotNull ? definition.slice(0, -' not null'.length) : definition
  const [type = ''] = text.split(/ (?=default |generated )/, 1)
  return { type, fill: text.slice(type.length + 1), isNotNull }
}

interface ColumnParts {
  readonly type: string
  /** `default 0`, `generated …`, or nothing. */
  readonly fill: string
  readonly isNotNull: boolean
}

function indexCure(
  expected: CatalogueObject,
  live: CatalogueObject | undefined,
  namespace: Namespace,
): string {
  const table = objectName(namespace, tableOf(expected))
  const name = quoted(namespace.prefix + expected.name)
  const [, kind = '', method = '', rest = ''] = INDEX.exec(expected.definition) ?? []
  if (kind === 'primary key') {
    const drop = live === undefined ? '' : `drop constraint ${name}, `
    return `alter table ${table} ${drop}add constraint ${name} primary key ${rest}`
  }
  const drop = live === undefined ? '' : `drop index ${objectName(namespace, expected.name)}; `
  return `${drop}create ${kind} ${name} on ${table} using ${method} ${rest}`
}

const INDEX = /^(index|unique index|primary key) on \S+ using (\w+) (.*)$/

function fullName(object: CatalogueObject, namespace: Namespace): string {
  const name = `${namespace.prefix}${object.name}`
  return `${object.what} "${name}" of ${namespaceText({ ...namespace, prefix: '' })}`
}

function shown(object: CatalogueObject): string {
  return object.definition === '' ? `this ${object.what}` : `"${object.definition}"`
}

function objectName(namespace: Namespace, name: string): string {
  return `${quoted(namespace.schema)}.${quoted(namespace.prefix + name)}`
}

function tableOf(object: CatalogueObject): string {
  if (object.what === 'column') return object.name.slice(0, object.name.indexOf('.'))
  return / on (\S+) using /.exec(object.definition)?.[1] ?? ''
}

function columnOf(object: CatalogueObject): string {
  return object.name.slice(object.name.indexOf('.') + 1)
}
