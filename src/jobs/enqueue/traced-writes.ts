import { withOptions } from '../../core/job-options.ts'
import type { JobTracing, Sent, TraceContext } from '../../core/contracts/tracing.ts'
import type { JobKind } from '../define/kind.ts'
import type { Stamp } from '../define/options.ts'
import type { EnqueueResult } from '../job.ts'
import type { NewJobChunks } from './bulk-input.ts'
import type { NewJob } from './new-job.ts'
import type { Destination } from './producer.ts'
import { queueOf, queueFields } from '../../core/stored-queue.ts'

type Writes = Pick<Destination, 'one' | 'many'>

/** The same writes, each in a span whose context is stored with the jobs. */
export function traceWrites(tracing: JobTracing, { one, many }: Writes): Writes {
  return {
    one: (job) => writeTraced(tracing, job, one),
    many: (chunks, kind, source) =>
      writeManyTraced(tracing, chunks, { kind, many: (traced) => many(traced, kind, source) }),
  }
}

/** Writes one job in a span. */
export async function writeTraced<Result extends { readonly id: string }>(
  tracing: JobTracing,
  job: NewJob,
  write: (job: NewJob) => Promise<Result>,
): Promise<Result> {
  const queue = queueOf(job.stamp.queue)
  const span = tracing.send({ kind: job.kind, queue })
  try {
    const result = await span.within(() => write(withContext(job, span.context)))
    span.end({ count: 1, queue, id: result.id })
    return result
  } catch (error) {
    span.fail(error, { count: 1, queue, id: job.id })
    throw error
  }
}

async function writeManyTraced(
  tracing: JobTracing,
  chunks: NewJobChunks,
  { kind, many }: Pick<Writes, 'many'> & { readonly kind: JobKind },
): Promise<readonly EnqueueResult[]> {
  const span = tracing.send({ kind: kind.name, queue: undefined })
  const read = { count: 0, queues: new Set<string>() }
  const sent = (): Sent => {
    const [queue] = read.queues
    return { count: read.count, queue: read.queues.size === 1 ? queue : undefined }
  }
  try {
    const results = await span.within(() => many(stampedChunks(chunks, span.context, read), kind))
    span.end(sent())
    return results
  } catch (error) {
    span.fail(error, sent())
    throw error
  }
}

/** Adds the trace context to the jobs, and counts them in `read`. */
async function* stampedChunks(
  chunks: NewJobChunks,
  context: TraceContext | null,
  read: { count: number; readonly queues: Set<string> },
): AsyncGenerator<readonly NewJob[], void> {
  // Jobs that share a stamp keep sharing one, so that they are written by the fastest statement.
  let latest: { readonly own: Stamp; readonly traced: Stamp } | undefined
  for await (const chunk of chunks) {
    read.count += chunk.length
    yield chunk.map((job) => {
      const own = job.stamp
      read.queues.add(queueOf(own.queue))
      if (context === null) return job
      if (latest?.own !== own) latest = { own, traced: tracedStamp(own, context) }
      return { ...job, stamp: latest.traced }
    })
  }
}

type Prepare = (kind: JobKind, input: unknown, options: object) => NewJob | Promise<NewJob>

/** Gives each job that a run enqueues its own span. The job is written later, with the end of the run. */
export function traceJobs(tracing: JobTracing, prepare: Prepare): Prepare {
  const created = (job: NewJob): NewJob => {
    const { id, kind, stamp } = job
    return withContext(job, tracing.create({ id, kind, ...queueFields(stamp.queue) }))
  }
  return (kind, input, options) => {
    const job = prepare(kind, input, options)
    return job instanceof Promise ? job.then(created) : created(job)
  }
}

/** The job with a trace context among its stored options. */
function withContext(job: NewJob, context: TraceContext | null): NewJob {
  return context === null ? job : { ...job, stamp: tracedStamp(job.stamp, context) }
}

function tracedStamp(stamp: Stamp, context: TraceContext): Stamp {
  return { ...stamp, policyText: withOptions(stamp.policyText, context) }
}
