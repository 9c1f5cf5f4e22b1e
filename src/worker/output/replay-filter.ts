import type { ChunkIdentity } from './marks.ts'

export type EmittedChunk = Omit<ChunkIdentity, 'before'>

/** Finds the chunks outside of steps that an earlier run has stored. Each stored chunk matches once. */
export class ReplayFilter {
  // A deploy may add a step or a chunk, which shifts every position.
  readonly #byContent = new ChunkIndex()
  // A chunk may differ in each run, as with a timestamp.
  readonly #byCallSite = new ChunkIndex()

  constructor(stored: readonly ChunkIdentity[]) {
    for (const chunk of stored.toReversed()) {
      const { hash, after, before } = chunk
      for (const carry of carriesOf(chunk)) {
        this.#byContent.add(['carry', hash, carry], chunk)
        if (before !== undefined) this.#byCallSite.add([after, carry], chunk)
      }
      if (before === undefined) continue
      this.#byContent.add(['after', hash, after], chunk)
      this.#byContent.add(['between', hash, after, before], chunk)
    }
  }

  /**
   * `changed`: another chunk was stored in its place. `undecided`: an equal chunk was stored here with another carry, and
   * `isReplayedBefore` decides.
   */
  classify(chunk: EmittedChunk): 'replayed' | 'changed' | 'new' | 'undecided' {
    const { hash, after } = chunk
    for (const carry of carriesOf(chunk)) {
      const isRepeatedCall = this.#byCallSite.take([after, carry])
      if (this.#byContent.take(['carry', hash, carry])) return 'replayed'
      if (isRepeatedCall) return 'changed'
    }
    return this.#byContent.peek(['after', hash, after]) === undefined ? 'new' : 'undecided'
  }

  isReplayedBefore({ hash, after }: EmittedChunk, step: string): boolean {
    return this.#byContent.take(['between', hash, after, step])
  }
}

type Key = readonly (string | undefined)[]

function carriesOf({ carry, ignoresCarry }: EmittedChunk): Key {
  return ignoresCarry === true ? [undefined, carry] : [carry]
}

/** A stack for each key. A chunk that is taken leaves all stacks. */
class ChunkIndex {
  readonly #stacks = new Map<string, ChunkIdentity[]>()
  readonly #taken = new Set<ChunkIdentity>()

  add(key: Key, chunk: ChunkIdentity): void {
    const text = JSON.stringify(key)
    const stack = this.#stacks.get(text)
    if (stack === undefined) this.#stacks.set(text, [chunk])
    else stack.push(chunk)
  }

  peek(key: Key): ChunkIdentity | undefined {
    const stack = this.#stacks.get(JSON.stringify(key)) ?? []
    stack.length = stack.findLastIndex((chunk) => !this.#taken.has(chunk)) + 1
    return stack.at(-1)
  }

  take(key: Key): boolean {
    const chunk = this.peek(key)
    if (chunk !== undefined) this.#taken.add(chunk)
    return chunk !== undefined
  }
}
