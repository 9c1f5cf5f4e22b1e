import { sum } from '../core/numbers.ts'
import { queueOf, storedText } from '../core/stored-queue.ts'
import type { Runner } from '../database/connections/executor.ts'
import type { QueueRecord } from '../queues/queues.ts'
import { latentJobs } from './latent-statements.ts'
import type { LatentRow } from './latent-statements.ts'

// Latent work could run now, but a worker must first make it due: the next message of an outbox key, for example, or a
// workflow with a signal from a transaction. Without a worker, it never appears in a count of due jobs.

// For each source of such work. A finding needs no exact count, so it reads less.
const MAX_ROWS_FOR_SLOTS = 1_000
const MAX_ROWS_FOR_FINDINGS = 200

/** The latent jobs that limits let start, oldest first, without those that a worker seen after `aliveAfter` makes due. */
export async function readLatentJobs(
  runner: Runner,
  aliveAfter: string,
  maxRows: number = MAX_ROWS_FOR_FINDINGS,
): Promise<readonly LatentRow[]> {
  const params = { max_rows: maxRows, alive_after: aliveAfter }
  const rows = await runner.run(latentJobs, params)
  return rows.filter((row) => row.queue_room !== 0 && row.group_room !== 0)
}

/** How many slots each queue wants for latent jobs, besides those for its due jobs. */
export async function readLatentSlots(
  runner: Runner,
  queues: readonly Pick<QueueRecord, 'queue' | 'startable'>[],
): Promise<ReadonlyMap<string, number>> {
  // This relies on no worker, because a killed one counts as alive for two minutes.
  const latent = await readLatentJobs(runner, 'infinity', MAX_ROWS_FOR_SLOTS)
  const due = new Map(queues.map(({ queue, startable }) => [queue, startable]))
  return new Map(
    [...Map.groupBy(latent, ({ queue }) => queueOf(queue))].map(([queue, rows]) => {
      const ofGroups = [...Map.groupBy(rows, (row) => storedText(row.queue)).values()].map(
        (group) => Math.min(sum(group.map(({ jobs }) => jobs)), roomOf(group, 'group_room')),
      )
      const room = Math.max(0, roomOf(rows, 'queue_room') - (due.get(queue) ?? 0))
      return [queue, Math.min(sum(ofGroups), room)]
    }),
  )
}

/** Rows differ if some of the jobs hold a slot already. */
function roomOf(rows: readonly LatentRow[], column: 'queue_room' | 'group_room'): number {
  return Math.max(...rows.map((row) => row[column] ?? Number.POSITIVE_INFINITY))
}
