import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import { asRefusal } from '../../core/refusal.ts'
import { MAX_BATCH_ROWS } from '../../database/connections/batcher.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { InvalidOptionError } from '../../errors.ts'
import type { EnqueueResult } from '../job.ts'
import { kindsOfJobs } from './enqueue-statements.ts'
import type { NewJob } from './new-job.ts'

// The writes treat every known id as a repeated call: they change nothing, and return `kept` with the job that has the
// id or was merged with it. Only then does the client read that job's kind, so other calls pay nothing.

/** The result of a call with a custom id that has changed nothing, and the kind that it asked for. */
export interface KeptCall extends Pick<EnqueueResult, 'id' | 'asked'> {
  readonly kind: string
}

/** Undefined: the call cannot have met a job of another kind. */
export function keptCallOf(
  { hasCustomId, kind }: Pick<NewJob, 'hasCustomId' | 'kind'>,
  { id, asked, outcome }: EnqueueResult,
): KeptCall | undefined {
  return hasCustomId && outcome === 'kept' ? { id, asked, kind } : undefined
}

/** Returns an error for each call whose id belongs to another kind, and undefined for the others. */
export async function findIdClashes(
  runner: Runner,
  calls: readonly KeptCall[],
): Promise<readonly (Error | undefined)[]> {
  const rows = await runner.run(kindsOfJobs, {
    ids: toPlainArrayLiteral(calls.map(({ id }) => id)),
  })
  const kinds = new Map(rows.map(({ id, kind }) => [id, kind]))
  return calls.map(({ id, asked, kind }) => {
    const other = kinds.get(id) ?? kind
    return other === kind ? undefined : idClashError(asked, kind, other)
  })
}

export async function refuseIdClashes(runner: Runner, calls: readonly KeptCall[]): Promise<void> {
  for (let start = 0; start < calls.length; start += MAX_BATCH_ROWS) {
    const clashes = await findIdClashes(runner, calls.slice(start, start + MAX_BATCH_ROWS))
    for (const clash of clashes) if (clash !== undefined) throw clash
  }
}

function idClashError(id: string, kind: string, other: string): Error {
  const rule = `a job of kind "${other}" was enqueued with this id, so the job of kind "${kind}" cannot have it. Give each job its own id, or pass the value as dedup: { key, scope: 'record' } with keep.completed, because each kind has its own keys.`
  return asRefusal('id-of-other-kind', new InvalidOptionError('id', id, rule))
}
