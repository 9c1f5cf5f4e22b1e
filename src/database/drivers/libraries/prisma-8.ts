import type { Query } from '../../database.ts'
import { asLastCte, returnsRows } from '../../transaction-guard.ts'
import { callMethod, hasMethod, property } from '../property.ts'
import type { Library } from './library.ts'

/** Prisma 8 shares no API with earlier versions. Its `query` and `execute` take a plan, which `raw.sql` builds. */
export const prisma8: Library = {
  name: 'Prisma 8',
  hasOtherQuery: true,
  matches: (db) =>
    hasMethod(property(db, 'raw'), 'sql') && (isTransaction(db) || hasMethod(db, 'runtime')),
  isTransaction,
  senderOf: (tx) => ({
    send: (query) => send(tx, query),
    state: () => property(tx, 'invalidated') !== true,
  }),
}

function isTransaction(db: unknown): boolean {
  return typeof property(db, 'invalidated') === 'boolean'
}

const TEXT = 'pg/text@1'

async function send(tx: unknown, { text, values }: Query): Promise<unknown> {
  const { strings, indexes, hasRows } = templateOf(text)
  const raw = property(tx, 'raw')
  // Prisma sends an expression's value once, however often it is used. It cannot bind a bare null.
  const parameters = values.map((value) => {
    const args = value === null ? [['null']] : [['', ''], String(value)]
    return callMethod(callMethod(raw, 'sql', ...args), 'returns', TEXT)
  })
  const statement = callMethod(raw, 'sql', strings, ...indexes.map((index) => parameters[index]))
  if (!hasRows) {
    await callMethod(tx, 'execute', callMethod(callMethod(statement, 'affectedCount'), 'build'))
    return []
  }
  const plan = callMethod(callMethod(statement, 'returnsRow', { json: TEXT }), 'build')
  const rows = await callMethod(tx, 'query', plan)
  return Array.from(Object(rows), (row) => JSON.parse(String(property(row, 'json'))))
}

interface Template {
  readonly strings: readonly string[]
  /** Which value follows each string. */
  readonly indexes: readonly number[]
  readonly hasRows: boolean
}

const templates = new Map<string, Template>()

function templateOf(text: string): Template {
  let template = templates.get(text)
  if (template === undefined) templates.set(text, (template = createTemplate(text)))
  return template
}

// The name of a schema may contain `$1`, so comments and quoted text are skipped.
const PARAMETER = /--.*|'[^']*'|"[^"]*"|(?<![$\w])\$(\d+)/g

function createTemplate(original: string): Template {
  // Prisma needs the name and type of each column in advance. One column of JSON carries both.
  // JSON turns an infinite number into a string, so statements in a caller's transaction must return none.
  const ctes = returnsRows(original) ? asLastCte(original, 'encoded') : undefined
  const text =
    ctes === undefined ? original : `${ctes}\nselect to_json(encoded.*)::text as json from encoded`
  const strings: string[] = []
  const indexes: number[] = []
  let start = 0
  for (const { 0: token, 1: number, index } of text.matchAll(PARAMETER)) {
    if (number === undefined) continue
    strings.push(text.slice(start, index))
    indexes.push(Number(number) - 1)
    start = index + token.length
  }
  return { strings: [...strings, text.slice(start)], indexes, hasRows: ctes !== undefined }
}
