import { createId } from '../../core/id.ts'
import { DatabaseError } from '../../errors.ts'
import type { NewJob } from '../enqueue/new-job.ts'

interface Rejected {
  readonly job: NewJob
  readonly error: unknown
}

/**
 * Writes a job that an existing one has kept from being written: its merge function threw, another group has its key, or
 * another kind has its id. This is for follow-ups and schedules, which have no caller who could handle the error.
 *
 * The job gives up as little as it must: first its merge, then its key, then its id. An error of the database is thrown.
 */
export async function writeSeparately<Result>(
  { job, error }: Rejected,
  write: (job: NewJob) => Promise<Result>,
  now: number,
): Promise<Result> {
  const next = error instanceof DatabaseError ? null : separated(job, now)
  if (next === null) throw error
  return write(next).catch((cause: unknown) =>
    writeSeparately({ job: next, error: cause }, write, now),
  )
}

function separated(job: NewJob, now: number): NewJob | null {
  const { keyed } = job
  if (keyed === null)
    return job.hasCustomId ? { ...job, id: createId(now), hasCustomId: false } : null
  if (keyed.definition.merge === 'independent') return { ...job, keyed: null }
  return { ...job, keyed: { ...keyed, definition: { ...keyed.definition, merge: 'independent' } } }
}
