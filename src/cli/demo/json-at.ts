import { isRecord } from '../../core/objects.ts'
import type { Json } from '../../index.ts'

/** Reads a field of an untrusted JSON document. Undefined if it is missing or has another type. */
export function stringAt(json: Json, ...path: readonly string[]): string | undefined {
  const found = jsonAt(json, path)
  return typeof found === 'string' ? found : undefined
}

export function numberAt(json: Json, ...path: readonly string[]): number | undefined {
  const found = jsonAt(json, path)
  return typeof found === 'number' ? found : undefined
}

/** The length of the array at the path; 0 when there is none. */
export function lengthAt(json: Json, ...path: readonly string[]): number {
  const found = jsonAt(json, path)
  return Array.isArray(found) ? found.length : 0
}

export function jsonAt(json: Json, path: readonly string[]): Json {
  let found = json
  for (const name of path) {
    if (!isRecord(found)) return undefined
    found = found[name]
  }
  return found
}
