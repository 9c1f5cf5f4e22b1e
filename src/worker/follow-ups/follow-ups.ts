import { InvalidOptionError, describeValue } from '../../errors.ts'
import type { JobKind } from '../../jobs/define/kind.ts'
import type { NewJob } from '../../jobs/enqueue/new-job.ts'
import { hash, hashesOf } from './call-identity.ts'
import type { CallTime } from './call-identity.ts'
import type { Chunk } from './saved-calls.ts'

/** A call of `run.enqueue` in the current run. */
export interface FollowUp extends CallTime {
  readonly kind: JobKind
  readonly step: string | undefined
  readonly position: string | undefined
  /** Rejects if the call is invalid. */
  readonly validated: Promise<void>
  name?: string | undefined
  /** Set once the call is validated. */
  job?: NewJob
}

// In characters. A call encodes the carry to learn its position, which takes quadratic time for a list of the
// remaining work. It is only compared with unnamed calls of 0.7.0, so a call goes without it beyond this budget.
const ENCODING_BUDGET = { initial: 4_000_000, perCall: 4_000 }

/** The follow-ups of one run. */
export class FollowUps {
  /** Without those of transactions that have not committed. */
  readonly calls: FollowUp[] = []
  /** How many of the calls a checkpoint has stored. */
  savedCount = 0
  /** A checkpoint may have stored calls. */
  hasSaved = false
  readonly #names = new Set<string>()
  #budget = ENCODING_BUDGET.initial

  /** A hash of the current carry. Undefined: there is none, or it is too large to encode. */
  position(encodeCarry: () => string | undefined): string | undefined {
    this.#budget += ENCODING_BUDGET.perCall
    const text = this.#budget > 0 ? encodeCarry() : undefined
    if (text === undefined) return undefined
    this.#budget -= text.length
    return hash(text)
  }

  /** Throws if the run has used this name. Otherwise a loop with a constant name would lose all jobs but one. */
  useName(name: string): void {
    if (this.#names.has(name)) {
      const rule = `this run has already enqueued the follow-up ${describeValue(name)}. In a loop, add the id of the item to the name.`
      throw new InvalidOptionError('name', name, rule)
    }
    this.#names.add(name)
  }

  /** To be called with the calls of a transaction that was rolled back. */
  releaseNames(calls: readonly FollowUp[]): void {
    for (const { name } of calls) if (name !== undefined) this.#names.delete(name)
  }
}

/** Omits calls that are not validated. */
export function identify(calls: readonly FollowUp[]): Chunk['calls'] {
  return calls.flatMap((call) => {
    const { job, name, step, position } = call
    if (job === undefined) return []
    return { kind: job.kind, name, step, position, job, ...hashesOf(job, call) }
  })
}
