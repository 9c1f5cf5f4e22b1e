import { createQueueMatcher } from '../core/queue-patterns.ts'
import type { WorkerResponse } from './api-types/queues.ts'

export type WorkerStatus = 'live' | 'busy' | 'idle' | 'lost' | 'stopped'

export const WORKER_STATUSES: readonly WorkerStatus[] = ['live', 'busy', 'idle', 'lost', 'stopped']

/** A field that is missing or empty matches all workers. */
export type WorkerFilter = Readonly<
  Partial<Record<'text' | 'queue' | 'kind' | 'status', string | undefined>>
>

/** The page filters the list that all viewers share, and the route does the same for scripts. */
export function filterWorkers(
  workers: readonly WorkerResponse[],
  { text = '', queue = '', kind = '', status = '' }: WorkerFilter,
): readonly WorkerResponse[] {
  const part = text.trim().toLowerCase()
  return workers.filter((worker) => {
    const queues = worker.queues.map(({ name }) => name)
    const kinds = worker.kinds.map(({ name }) => name)
    return (
      [worker.worker, ...queues, ...kinds].some((name) => name.toLowerCase().includes(part)) &&
      (queue === '' || queues.some((pattern) => createQueueMatcher(pattern)(queue))) &&
      (kind === '' || kinds.includes(kind)) &&
      (status === '' || statusesOf(worker).some((each) => each === status))
    )
  })
}

function statusesOf({ isAlive, isStopped, busy }: WorkerResponse): readonly WorkerStatus[] {
  if (isAlive) return ['live', busy > 0 ? 'busy' : 'idle']
  return [isStopped ? 'stopped' : 'lost']
}
