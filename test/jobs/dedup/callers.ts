import type { JobKind } from '../../../src/index.ts'
import type { Setup } from '../../support/mill.ts'
import { addJob, publish } from '../add-job/calls.ts'

export const ORIGINS = ['enqueue', 'enqueueMany', 'add_job'] as const

type Caller = (input: number, due?: 'new') => Promise<string>

/** Enqueues the kind in one way, and returns the job's id. `enqueueMany` makes each call twice. */
export async function createCaller(
  t: Setup,
  kind: JobKind,
  origin: (typeof ORIGINS)[number],
): Promise<Caller> {
  if (origin === 'add_job') await publish(t, [kind])
  return async (input, due) => {
    if (origin === 'add_job') return addJob(t.sql, kind.name, { payload: input, dedup_due: due })
    if (origin === 'enqueue') return (await t.mill.enqueue(kind, input, { dedup: { due } })).id
    const [, last] = await t.mill.enqueueMany(kind, [input, input], { dedup: { due } })
    return String(last?.id)
  }
}
