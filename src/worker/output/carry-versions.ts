import { encodeJson } from '../../core/json.ts'
import { isObject, isRecord, tagOf } from '../../core/objects.ts'
import { hash } from '../follow-ups/call-identity.ts'

/** The carry at the time of a chunk. */
export class CarryVersion {
  #copy: unknown
  #hash: string | undefined

  constructor(source: { readonly copy: unknown } | { readonly hash: string | undefined }) {
    if ('copy' in source) this.#copy = source.copy
    else this.#hash = source.hash
  }

  /** The hash of its JSON. Undefined: the kind has no carry, or it was not JSON. */
  hash(): string | undefined {
    if (this.#copy === undefined) return this.#hash
    try {
      this.#hash = hash(encodeJson(this.#copy))
    } catch {
      // The carry has to be JSON only when it is saved.
    }
    this.#copy = undefined
    return this.#hash
  }
}

export interface CarrySource {
  readonly carry: unknown
  readonly transactions: { readonly committedCarry: string | undefined } | undefined
}

// A shorter carry is encoded quickly, and its hash needs less memory than a copy.
const MIN_COPIED_LENGTH = 2_000
// Chunks keep their versions. If the copies grow by more words than this for each chunk, a hash replaces them.
const MAX_WORDS_PER_CHUNK = 64
const CHARACTERS_PER_WORD = 8
// Deeper values, and so cycles, are left to the encoder.
const MAX_DEPTH = 100

/**
 * Tells whether the carry has changed between two chunks. The handler can change it through any reference that it has kept,
 * so each chunk has to read all of it. A large carry is therefore compared with a copy, which is far cheaper than encoding and
 * hashing it. Copies share their unchanged parts, and are encoded only if a workflow or a failure needs the hash.
 */
export class CarryVersions {
  readonly #source: CarrySource
  readonly #readText: () => string | undefined
  #version = new CarryVersion({ hash: undefined })
  // The version was last read as one of these two.
  #text: string | undefined
  #copy: unknown
  #isLarge = false
  #words = 0
  #largestChange = 0
  #allowedWords = 0

  /** `readText` returns undefined if there is no JSON. */
  constructor(source: CarrySource, readText: () => string | undefined) {
    this.#source = source
    this.#readText = readText
  }

  /** Returns the same object as the last call if the carry has the same JSON. */
  current(): CarryVersion {
    const isCopied =
      this.#isLarge && this.#source.transactions?.committedCarry === undefined && this.#compare()
    if (!isCopied) this.#encode()
    return this.#version
  }

  #encode(): void {
    const text = this.#readText()
    if (this.#copy === undefined && text === this.#text) return
    this.#text = text
    this.#copy = undefined
    this.#isLarge = text !== undefined && text.length >= MIN_COPIED_LENGTH
    this.#adoptIfOther(new CarryVersion({ hash: text === undefined ? undefined : hash(text) }))
  }

  #adoptIfOther(version: CarryVersion): void {
    if (version.hash() !== this.#version.hash()) this.#version = version
  }

  /** False: the carry cannot be copied. */
  #compare(): boolean {
    const previous = this.#copy
    const wordsBefore = this.#words
    this.#allowedWords += MAX_WORDS_PER_CHUNK
    try {
      this.#copy = this.#copyOf(this.#source.carry ?? null, previous, 1)
    } catch {
      return false
    }
    if (this.#copy === previous) return true
    this.#text = undefined
    const version = new CarryVersion({ copy: this.#copy })
    if (previous === undefined) this.#adoptIfOther(version)
    else this.#version = version
    // One copy of the whole carry is needed in any case.
    this.#largestChange = Math.max(this.#largestChange, this.#words - wordsBefore)
    if (this.#words - this.#largestChange > this.#allowedWords) version.hash()
    return true
  }

  /** Returns `previous` if the value has the same JSON. Throws if that depends on more than its own properties. */
  #copyOf(value: unknown, previous: unknown, depth: number): unknown {
    if (!isObject(value)) {
      if (typeof value === 'string' && value !== previous)
        this.#words += value.length / CHARACTERS_PER_WORD
      return value
    }
    if (depth > MAX_DEPTH || 'toJSON' in value) throw new TypeError('not plain data')
    if (Array.isArray(value))
      return this.#copyItems(value, Array.isArray(previous) ? previous : undefined, depth)
    if (Object.getPrototypeOf(value) !== Object.prototype && tagOf(value) !== 'Object')
      throw new TypeError('not plain data')
    return this.#copyProperties(value, isRecord(previous) ? previous : undefined, depth)
  }

  #copyItems(
    items: readonly unknown[],
    previous: readonly unknown[] | undefined,
    depth: number,
  ): readonly unknown[] {
    const known = previous ?? []
    let copy = previous?.length === items.length ? undefined : Array.from(items)
    for (let index = 0; index < items.length; index += 1) {
      if (items[index] === known[index]) continue
      const item = this.#copyOf(items[index], known[index], depth + 1)
      if (item !== known[index]) copy ??= known.slice()
      if (copy !== undefined) copy[index] = item
    }
    this.#words += copy?.length ?? 0
    return copy ?? known
  }

  #copyProperties(
    value: Readonly<Record<string, unknown>>,
    previous: Readonly<Record<string, unknown>> | undefined,
    depth: number,
  ): unknown {
    const knownKeys = Object.keys(previous ?? {})
    const entries: [string, unknown][] = []
    let isSame = previous !== undefined
    for (const key of Object.keys(value)) {
      const property = value[key]
      if (property === undefined) continue
      const known =
        previous !== undefined && Object.hasOwn(previous, key) ? previous[key] : undefined
      const copy = this.#copyOf(property, known, depth + 1)
      isSame &&= key === knownKeys[entries.length] && copy === known
      entries.push([key, copy])
    }
    if (isSame && entries.length === knownKeys.length) return previous
    this.#words += 2 * entries.length
    return Object.fromEntries(entries)
  }
}
