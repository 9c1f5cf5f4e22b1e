import { buffered } from '../../core/async/iterable.ts'
import { MAX_BATCH_BYTES, MAX_BATCH_ROWS } from '../../database/connections/batcher.ts'
import type { BulkSource } from '../../database/connections/bulk-source.ts'
import type { NewJob } from './new-job.ts'
import { bytesOf } from './insert.ts'

/**
 * The jobs of one `enqueueMany` as they are read: in arrays of up to 500, much less than fits a
 * statement. A step of an async generator takes longer than preparing a job, and each array goes
 * through several generators.
 */
export type NewJobChunks = AsyncIterable<readonly NewJob[]>

const MAX_CHUNK_JOBS = 500
const MAX_CHUNK_BYTES = 500_000

/**
 * Reads and checks each input when it is needed. If an input had to be awaited, its chunk is yielded at once, because
 * the next input may be awaited too. A source that is not read to its end is closed.
 */
export async function* newJobChunks<Input>(
  inputs: Iterable<Input> | AsyncIterable<Input>,
  prepare: (input: Input) => NewJob | Promise<NewJob>,
  source?: BulkSource,
): AsyncGenerator<readonly NewJob[], void> {
  if (Symbol.asyncIterator in inputs) {
    for await (const input of inputs) yield [await prepare(input)]
    if (source !== undefined) source.isOpen = false
    return
  }
  let chunk: NewJob[] = []
  let bytes = 0
  for (const each of inputs) {
    const input = each instanceof Promise ? await each : each
    const prepared = prepare(input)
    const job = prepared instanceof Promise ? await prepared : prepared
    chunk.push(job)
    bytes += bytesOf(job)
    if (job !== prepared || chunk.length === MAX_CHUNK_JOBS || bytes >= MAX_CHUNK_BYTES) {
      yield chunk
      chunk = []
      bytes = 0
    }
  }
  if (chunk.length > 0) yield chunk
}

/** As many jobs of one call as fit a statement. */
export interface Batch {
  readonly jobs: readonly NewJob[]
  readonly isLast: boolean
}

export type Batches = AsyncGenerator<Batch, void>

/** Reads one job more than a batch has, to know whether the batch is the last. */
export async function* batchesOf(chunks: NewJobChunks): Batches {
  let jobs: NewJob[] = []
  let bytes = 0
  for await (const chunk of chunks) {
    for (const job of chunk) {
      const size = bytesOf(job)
      if (jobs.length > 0 && (jobs.length === MAX_BATCH_ROWS || bytes + size > MAX_BATCH_BYTES)) {
        yield { jobs, isLast: false }
        jobs = []
        bytes = 0
      }
      jobs.push(job)
      bytes += size
    }
  }
  if (jobs.length > 0) yield { jobs, isLast: true }
}

/** Reads all batches before it yields the first. */
export async function* readFully(batches: Batches): Batches {
  yield* await buffered(batches)
}

/** Reads the next item while the caller works on this one, so that inputs are checked while the server writes. */
export async function* readAhead<T>(items: AsyncGenerator<T, void>): AsyncGenerator<T, void> {
  let next = items.next()
  for (;;) {
    const item = await next
    if (item.done === true) return
    next = items.next()
    // The next turn of the loop throws its error. Without this line it would be an unhandled
    // rejection until then.
    next.catch(() => undefined)
    yield item.value
  }
}

export async function* prepend<T>(first: T, rest: AsyncIterable<T>): AsyncGenerator<T, void> {
  yield first
  yield* rest
}
