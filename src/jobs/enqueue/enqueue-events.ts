import type { JobEvents, EventJob } from '../../core/contracts/job-events.ts'
import type { BulkSource } from '../../database/connections/bulk-source.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { NewJob } from './new-job.ts'
import type { NewJobChunks } from './bulk-input.ts'
import type { EnqueueResult } from '../job.ts'

/** The ways to write new jobs: one or many, on the client's own connections or in the caller's transaction. */
export interface JobWriter {
  /**
   * Writes a job together with others that are enqueued at the same time. A job with a custom id may have to wait,
   * because another transaction may have inserted the same id. So such jobs are written separately from the others; if
   * one of them has waited a second, each is written by itself.
   */
  enqueue(job: NewJob): Promise<EnqueueResult>
  /** Any number of jobs, all or none. */
  enqueueMany(chunks: NewJobChunks): Promise<readonly EnqueueResult[]>
  enqueueOn(runner: Runner, job: NewJob): Promise<EnqueueResult>
  enqueueManyOn(
    runner: Runner,
    chunks: NewJobChunks,
    source?: BulkSource,
  ): Promise<readonly EnqueueResult[]>
}

/**
 * A writer that also emits events: `created` for a new job, `merged` if another job does the work.
 * A call that changed nothing emits none. In the caller's transaction the event comes when the job
 * is written, with `inTransaction`, because the client does not learn whether the caller commits.
 */
export function withEnqueueEvents(writer: JobWriter, events: JobEvents): JobWriter {
  async function one(
    job: NewJob,
    written: Promise<EnqueueResult>,
    inTransaction: boolean,
  ): Promise<EnqueueResult> {
    // Only these two are kept while the job is written, so that its payload can be freed.
    const { kind } = job
    const { queue } = job.stamp
    const result = await written
    emitResult(result, { kind, queue }, { inTransaction, events })
    return result
  }

  async function many(
    chunks: NewJobChunks,
    write: (chunks: NewJobChunks) => Promise<readonly EnqueueResult[]>,
    inTransaction: boolean,
  ): Promise<readonly EnqueueResult[]> {
    const targets: JobTarget[] = []
    const results = await write(collectTargets(chunks, targets))
    const context = { inTransaction, events }
    results.forEach((result, index) => {
      const target = targets[index]
      if (target !== undefined) emitResult(result, target, context)
    })
    return results
  }

  return {
    enqueue: (job) => one(job, writer.enqueue(job), false),
    enqueueMany: (chunks) => many(chunks, writer.enqueueMany, false),
    enqueueOn: (runner, job) => one(job, writer.enqueueOn(runner, job), true),
    enqueueManyOn: (runner, chunks, source) =>
      many(chunks, (all) => writer.enqueueManyOn(runner, all, source), true),
  }
}

type JobTarget = Pick<EventJob, 'kind' | 'queue'>

/** Collects the kind and queue of each job, but not its payload: a call may have any number of jobs. */
async function* collectTargets(
  chunks: NewJobChunks,
  targets: JobTarget[],
): AsyncGenerator<readonly NewJob[], void> {
  let last: JobTarget | undefined
  for await (const chunk of chunks) {
    for (const { kind, stamp } of chunk) {
      const { queue } = stamp
      if (last?.kind !== kind || last.queue !== queue) last = { kind, queue }
      targets.push(last)
    }
    yield chunk
  }
}

function emitResult(
  { id, outcome, asked }: EnqueueResult,
  { kind, queue }: JobTarget,
  { inTransaction, events }: { readonly inTransaction: boolean; readonly events: JobEvents },
): void {
  // Written out, not spread: this runs for every job of a bulk enqueue, and a spread would take most of its time.
  if (outcome === 'inserted') events.emit('created', { id, kind, queue, inTransaction })
  else if (id !== asked) events.emit('merged', { id, asked, kind, queue, inTransaction })
}
