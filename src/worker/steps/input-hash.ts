import { createHash } from 'node:crypto'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'

/** A retry with `from` puts this before the hash of a call that it discards. New inputs are then no mismatch. */
export const DISCARDED_PREFIX = '-'

/** The hash that the inputs of a call must have. */
export function expectedHash(stored: string | null): string | null {
  return stored?.startsWith(DISCARDED_PREFIX) === true ? null : stored
}

/** The value of `steps.input_hash`. Later releases must compute the same text. */
export class InputHash {
  count = 0
  readonly #hash = createHash('sha256')

  constructor(kind: string) {
    this.#hash.update(JSON.stringify(kind))
  }

  /** Takes the next input as JSON. Undefined: it cannot be stored, so it equals no recorded input. */
  add(payload: string | undefined): this {
    this.count += 1
    // Large integers are rounded here, as in the hashes of 0.7.0.
    this.#hash.update(`\n${payload === undefined ? '' : canonicalJson(JSON.parse(payload))}`)
    return this
  }

  /** It includes the count, because an earlier release may have started more children without updating it. */
  get text(): string {
    return `${this.count}:${this.#hash.copy().digest('base64url').slice(0, 22)}`
  }
}

/** Identifies a child by the input that its parent passed, which has no generated defaults. */
export function hashOfInput(job: Pick<NewJob, 'kind' | 'payload' | 'passedPayload'>): string {
  return new InputHash(job.kind).add(job.passedPayload ?? job.payload).text
}

/** How many inputs a stored hash covers. */
export function countOf(hash: string): number {
  return Number.parseInt(hash, 10)
}

function canonicalJson(value: unknown): string {
  if (typeof value !== 'object' || value === null) return JSON.stringify(value)
  if (Array.isArray(value)) return `[${value.map(canonicalJson).join(',')}]`
  const fields = Object.keys(value)
    .toSorted()
    .map((key) => `${JSON.stringify(key)}:${canonicalJson(Reflect.get(value, key))}`)
  return `{${fields.join(',')}}`
}
