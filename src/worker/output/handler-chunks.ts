import { runInMicrotask } from '../../core/async/ticks.ts'
import { hash } from '../follow-ups/call-identity.ts'
import type { CarryVersion } from './carry-versions.ts'
import type { ChunkIdentity, Mark } from './marks.ts'
import type { OutputBuffer, Segment } from './output-buffer.ts'
import type { EmittedChunk, ReplayFilter } from './replay-filter.ts'

/** Where in the handler a chunk is emitted. */
export interface CallSite extends Pick<ChunkIdentity, 'after' | 'dependsOn'> {
  readonly carry: CarryVersion
  readonly hasUsedCarry: boolean
}

interface Chunk {
  readonly text: string
  readonly bytes: number
  readonly site: CallSite
}

// Bounds the memory for encoding a mark, and the size of its statement.
const MAX_CHUNKS_PER_MARK = 5_000

/** The chunks that a run emits outside of steps. The next run discards those that no mark covers. */
export class HandlerChunks {
  readonly #buffer: OutputBuffer
  readonly #segment: Segment
  readonly #filter: ReplayFilter | undefined
  readonly #onChanged: () => void
  // The last chunks of the segment. They are hashed only if the run turns out to be a workflow.
  readonly #unlisted: Chunk[] = []
  // A chunk that is replayed only if the same step follows it, and the chunks behind it. All have the same carry.
  readonly #undecided: Chunk[] = []
  #ignoresCarry: boolean
  #carry: CarryVersion | undefined
  #lengthBeforeCarry = 0
  #kept = 0
  #covered = 0

  /** `onChanged`: a chunk is skipped, although it differs from the stored one. */
  constructor(buffer: OutputBuffer, filter: ReplayFilter | undefined, onChanged: () => void) {
    this.#onChanged = onChanged
    this.#buffer = buffer
    this.#segment = buffer.createSegment(null)
    this.#filter = filter
    this.#ignoresCarry = filter?.ignoresCarry === true
  }

  get length(): number {
    return this.#segment.length
  }

  /** False: the output is full. */
  append(text: string, bytes: number, site: CallSite): boolean {
    if (site.carry !== this.#carry) {
      this.appendUndecided()
      this.#carry = site.carry
      this.#lengthBeforeCarry = this.length
    }
    const chunk: Chunk = { text, bytes, site }
    const status = this.#filter?.classify(identify(chunk)) ?? 'new'
    if (status === 'changed') this.#onChanged()
    if (status === 'replayed' || status === 'changed') return true
    if (status === 'new' && this.#undecided.length === 0) return this.#store(chunk)
    this.#undecided.push(chunk)
    // A new chunk waits only for a step that is requested synchronously.
    if (status === 'new')
      runInMicrotask(() => {
        if (this.#undecided.includes(chunk)) this.appendUndecided()
      })
    return true
  }

  /** No step has followed them, so they are new. */
  appendUndecided(): void {
    for (const chunk of this.#undecided.splice(0)) this.#store(chunk)
  }

  #store(chunk: Chunk): boolean {
    if (!this.#buffer.append(this.#segment, chunk.text, chunk.bytes)) return false
    this.#unlisted.push(chunk)
    return true
  }

  /** The workflow has reached this step or wait. The chunks so far stay, and a replay skips them. */
  keep(step: string, readCarry: () => string | undefined): void {
    if (this.#undecided.length > 0 && !this.#isLastCarry(readCarry())) this.appendUndecided()
    for (const chunk of this.#undecided.splice(0))
      if (this.#filter?.isReplayedBefore(identify(chunk), step) !== true) this.#store(chunk)
    if (this.length === this.#kept) return
    this.#kept = this.length
    this.listForReplay(step)
    this.#cover({ type: 'keep', segment: this.#segment.id, count: this.length })
  }

  listForReplay(before?: string): void {
    while (this.#unlisted.length > 0) {
      const chunks = this.#unlisted
        .splice(0, MAX_CHUNKS_PER_MARK)
        .map((chunk) => ({ ...identify(chunk), before }))
      this.#ignoresCarry ||= chunks.some(({ ignoresCarry }) => ignoresCarry)
      this.#buffer.mark({ type: 'replay', segment: this.#segment.id, chunks })
    }
  }

  pause(): void {
    if (this.#ignoresCarry) this.#buffer.mark({ type: 'bind-carry' })
    this.#cover({ type: 'pause', segment: this.#segment.id, count: this.length })
  }

  /** This carry is about to be saved. It tells the next run to skip the work of the first `count` chunks. */
  save(carry: string, count: number): void {
    this.#cover({ type: 'save', segment: this.#segment.id, count, carry: hash(carry) })
  }

  /** The run has failed. With the carry that it saves, the next run repeats what followed the last change. */
  saveAfterFailure(carry: string): void {
    this.save(
      carry,
      Math.max(this.#covered, this.#isLastCarry(carry) ? this.#lengthBeforeCarry : this.length),
    )
  }

  #isLastCarry(text: string | undefined): boolean {
    return (text === undefined ? undefined : hash(text)) === this.#carry?.hash()
  }

  discardUncovered(): void {
    if (this.#covered < this.length)
      this.#buffer.mark({ type: 'reset', segment: this.#segment.id, count: this.#covered })
  }

  #cover(mark: Extract<Mark, { count: number }>): void {
    if (mark.count === 0) return
    const { id: segment, length } = this.#segment
    this.#buffer.mark(mark)
    if (mark.count < length)
      this.#buffer.mark({ type: 'open', segment, step: null, index: length - 1 })
    this.#covered = Math.max(this.#covered, mark.count)
    this.#segment.isOpen = false
  }
}

function identify({ text, site }: Chunk): EmittedChunk {
  const { after, dependsOn, hasUsedCarry } = site
  const carry = site.carry.hash()
  const ignoresCarry = (carry !== undefined && !hasUsedCarry) || undefined
  return { hash: hash(text), after, dependsOn, carry, ignoresCarry }
}
