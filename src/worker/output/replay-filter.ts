import type { ChunkIdentity, StoredChunk } from './marks.ts'

export type EmittedChunk = Omit<ChunkIdentity, 'before'>

/** Finds the chunks outside of steps that an earlier run has stored. Each stored chunk matches once. */
export class ReplayFilter {
  readonly ignoresCarry: boolean
  // A deploy may add a step or a chunk, which shifts every position.
  readonly #byContent: ChunkIndex
  // A chunk may differ in each run, as with a timestamp.
  readonly #byCallSite: ChunkIndex
  // By the last step that the handler had requested when the chunk was kept.
  readonly #byLastStep: ChunkIndex
  readonly #stored: readonly StoredChunk[]

  constructor(stored: readonly StoredChunk[]) {
    this.#stored = stored
    this.ignoresCarry = stored.some(({ ignoresCarry }) => ignoresCarry)
    this.#byContent = new ChunkIndex(stored)
    this.#byCallSite = new ChunkIndex(stored)
    this.#byLastStep = new ChunkIndex(stored)
    for (const [position, chunk] of stored.entries()) {
      const { after, before } = chunk
      for (const carry of carriesOf(chunk)) {
        this.#byContent.add(['carry', carry], position)
        if (before !== undefined) this.#byCallSite.add([after, carry], position)
      }
      if (before === undefined) continue
      this.#byContent.add(['after', after], position)
      this.#byContent.add(['between', after, before], position)
      this.#byLastStep.add([before === '' ? after : before], position)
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
      if (this.#byContent.take(['carry', carry], hash)) return 'replayed'
      if (isRepeatedCall) return 'changed'
    }
    return this.#byContent.peek(['after', after], hash) === undefined ? 'new' : 'undecided'
  }

  isReplayedBefore({ hash, after }: EmittedChunk, step: string): boolean {
    return this.#byContent.take(['between', after, step], hash)
  }

  /** Runs before `run` did not get this outcome. So no later chunk repeats what they emitted here, as on a timer. */
  onOutcome(lastStep: string | undefined, run: number): void {
    for (;;) {
      const position = this.#byLastStep.peek([lastStep])
      if (position === undefined || (this.#stored[position]?.run ?? run) >= run) return
      for (const index of [this.#byContent, this.#byCallSite, this.#byLastStep])
        index.remove(position)
    }
  }
}

type Key = readonly (string | undefined)[]

function carriesOf({ carry, ignoresCarry }: EmittedChunk): Key {
  return ignoresCarry === true ? [undefined, carry] : [carry]
}

interface ChunkList {
  readonly positions: number[]
  /** The chunks before this index are removed. */
  start: number
  /** Stacks of positions. They need much memory, so they are built only if a replay departs from the stored order. */
  byHash?: Map<string | undefined, number[]>
}

/** A list of stored chunks for each key. A chunk that is taken leaves all lists. */
class ChunkIndex {
  readonly #stored: readonly StoredChunk[]
  readonly #lists = new Map<string, ChunkList>()
  readonly #removed: Uint8Array

  constructor(stored: readonly StoredChunk[]) {
    this.#stored = stored
    this.#removed = new Uint8Array(stored.length)
  }

  add(key: Key, position: number): void {
    const text = JSON.stringify(key)
    const list = this.#lists.get(text)
    if (list === undefined) this.#lists.set(text, { positions: [position], start: 0 })
    else list.positions.push(position)
  }

  /** The position of the first chunk, or of the first with this hash. */
  peek(key: Key, hash?: string): number | undefined {
    const list = this.#lists.get(JSON.stringify(key))
    if (list === undefined) return undefined
    while (this.#isRemoved(list.positions[list.start])) list.start += 1
    const first = list.positions[list.start]
    if (first === undefined || hash === undefined || this.#stored[first]?.hash === hash)
      return first
    list.byHash ??= this.#groupByHash(list)
    const stack = list.byHash.get(hash) ?? []
    while (this.#isRemoved(stack.at(-1))) stack.pop()
    return stack.at(-1)
  }

  take(key: Key, hash?: string): boolean {
    const position = this.peek(key, hash)
    if (position !== undefined) this.remove(position)
    return position !== undefined
  }

  remove(position: number): void {
    this.#removed[position] = 1
  }

  #isRemoved(position: number | undefined): boolean {
    return position !== undefined && this.#removed[position] === 1
  }

  #groupByHash({ positions, start }: ChunkList): Map<string | undefined, number[]> {
    return Map.groupBy(
      positions.slice(start).toReversed(),
      (position) => this.#stored[position]?.hash,
    )
  }
}
