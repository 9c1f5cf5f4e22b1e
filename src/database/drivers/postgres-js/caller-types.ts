import { isFunction } from '../../../core/objects.ts'
import type { Row } from '../../database.ts'
import { type Parser, TIME_TYPES } from '../column-values.ts'
import { callMethod, has, property } from '../property.ts'

// The parsers and serializers of the caller's postgres.js. It knows arrays, domains and types by name only after it has
// run a statement of its own, so this module looks them up.
//
// That also replaces `fetch_types`, whose query is an unhandled rejection if the connection is lost meanwhile.

/** The type of a value that is sent as it is. The server takes its type from the statement. */
export const UNKNOWN_OID = 705

interface Instance {
  unsafe(text: string, values: unknown[], options: object): PromiseLike<Iterable<Row>>
}

export interface CallerTypes {
  parserOf(oid: number): Parser
  readonly hasNames: boolean
  /** A name in the caller's `types` that the database does not have. */
  readonly missingName: string | undefined
}

interface ArrayType {
  readonly element: number
  readonly delimiter: string
}

const TYPES = `select oid::text as id, typarray::text as list, typdelim::text as delimiter, typbasetype::text as base
from pg_catalog.pg_type where typarray <> 0`

const NAMED_TYPE = `select t.oid::text as id
from pg_catalog.pg_type t join pg_catalog.pg_namespace n on n.oid = t.typnamespace
where $1::text = n.nspname || '.' || t.typname or ($1::text = t.typname and pg_catalog.pg_type_is_visible(t.oid))`

/** Gives `sql` the serializers. Millrace's statements use none of them, because their values have the type "unknown". */
export async function loadTypes(sql: Instance, callerOptions: object): Promise<CallerTypes> {
  const isVersion4 = has(callerOptions, 'infer')
  const arrays = new Map<number, ArrayType>()
  const domains = new Map<number, number>()
  if (property(callerOptions, 'fetch_types') !== false)
    for (const { id, list, delimiter, base } of await sql.unsafe(TYPES, [], { simple: true })) {
      arrays.set(Number(list), { element: Number(id), delimiter: String(delimiter) })
      if (isVersion4 && base !== '0') domains.set(Number(id), Number(base))
    }
  const types = Object.values(Object(property(callerOptions, 'types'))).map((type) => {
    const from: readonly unknown[] = [property(type, 'from') ?? []].flat()
    return { type, from, ids: [property(type, 'to'), ...from] }
  })
  const names = isVersion4
    ? types.flatMap(({ ids }) => ids).filter((id) => typeof id === 'string')
    : []
  const oids = new Map<unknown, number>()
  for (const name of new Set(names))
    for (const { id } of await sql.unsafe(NAMED_TYPE, [name], { prepare: false }))
      oids.set(name, Number(id))
  const oidOf = (id: unknown): number => oids.get(id) ?? Number(id)

  const namedParsers = new Map<number, Parser>()
  const serializers: object = Object(property(property(sql, 'options'), 'serializers'))
  Object.assign(serializers, property(callerOptions, 'serializers'))
  for (const { type, from, ids } of types) {
    for (const oid of from.map(oidOf)) {
      arrays.delete(oid)
      domains.delete(oid)
    }
    if (!ids.some((id) => oids.has(id))) continue
    const [parse, serialize] = [property(type, 'parse'), property(type, 'serialize')]
    if (isFunction<Parser>(parse)) for (const id of from) namedParsers.set(oidOf(id), parse)
    if (serialize !== undefined)
      for (const id of ids) Reflect.set(serializers, oidOf(id), serialize)
  }
  Reflect.deleteProperty(serializers, UNKNOWN_OID)
  for (const [oid, array] of arrays)
    Reflect.set(serializers, oid, createArraySerializer(array, serializers))
  for (const [oid, base] of domains)
    if (!Object.hasOwn(serializers, oid))
      Reflect.set(serializers, oid, (value: unknown) =>
        callMethod(serializers, String(base), value),
      )

  function parserOf(oid: number): Parser {
    const base = domains.get(oid)
    if (base !== undefined) return parserOf(base)
    const array = arrays.get(oid)
    if (array === undefined) {
      const parse =
        namedParsers.get(oid) ?? property(property(callerOptions, 'parsers'), String(oid))
      return isFunction<Parser>(parse) ? parse : String
    }
    const parseElement = parserOf(array.element)
    return (text) => parseArray(text, array.delimiter, parseElement)
  }

  return {
    parserOf,
    hasNames: names.length > 0,
    missingName: names.find((name) => !oids.has(name)),
  }
}

function createArraySerializer({ element, delimiter }: ArrayType, serializers: object) {
  return function serialize(value: unknown): string {
    if (Array.isArray(value)) return `{${value.map(serialize).join(delimiter)}}`
    if (value === null || value === undefined) return 'NULL'
    const isExact = typeof value === 'string' && TIME_TYPES.includes(element)
    const text: unknown = isExact
      ? value
      : (callMethod(serializers, String(element), value) ?? value)
    return `"${String(text).replace(/["\\]/g, '\\$&')}"`
  }
}

function parseArray(text: string, delimiter: string, parse: Parser): unknown {
  const tokens = new RegExp(String.raw`"[^"\\]*(?:\\.[^"\\]*)*"|[{}]|[^{}${delimiter}]+`, 'gs')
  const parents: unknown[][] = []
  let current: unknown[] = []
  // An array may start with its bounds, as in `[0:1]={…}`.
  for (const [token] of text.slice(text.indexOf('{')).matchAll(tokens)) {
    if (token === '{') {
      const inner: unknown[] = []
      current.push(inner)
      parents.push(current)
      current = inner
    } else if (token === '}') current = parents.pop() ?? current
    else if (token.startsWith('"')) current.push(parse(token.slice(1, -1).replace(/\\(.)/gs, '$1')))
    else current.push(token === 'NULL' ? null : parse(token))
  }
  return current[0]
}
