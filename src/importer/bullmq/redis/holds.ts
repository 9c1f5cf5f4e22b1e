import { messageOf } from '../../../core/error-message.ts'
import { DatabaseError } from '../../../errors.ts'
import type { Target } from '../../target.ts'
import { holdJobs, listHolds, releaseJobs } from './hold-scripts.ts'
import type { OldQueue } from './queues.ts'
import type { StoredJob } from './read-scripts.ts'
import { createReceipt, outcomeOf, removeReceipt, signReceipt } from './receipts.ts'

// Redis and PostgreSQL share no transaction. So the importer holds jobs in Redis, where no worker takes them,
// while one transaction writes them and signs a receipt. Whoever finds held jobs reads their receipt, and then
// deletes them or puts them back. No job can run on both sides, and the queue is never paused.

export interface Holds {
  /** Runs the work in a transaction, and then releases the jobs that it has held. */
  readonly transaction: Target['transaction']
  /** Within `transaction`. Returns the jobs that have changed since they were read, and are not held. */
  hold(queue: OldQueue, jobs: readonly StoredJob[]): Promise<readonly { readonly id: string }[]>
  /** Releases the jobs that earlier imports have left. Returns what it did, for the report. */
  recover(queue: OldQueue): Promise<readonly string[]>
  /** Why a held job cannot move. */
  obstacleOf(job: StoredJob | undefined): string | undefined
}

export interface HoldOptions {
  readonly maxPayload: number
  /** Puts back the jobs whose receipt is unknown. */
  readonly releasesUnknown: boolean
}

export function createHolds(target: Target, { maxPayload, releasesUnknown }: HoldOptions): Holds {
  let current: { readonly receipt: string; readonly queues: Set<OldQueue> } | undefined
  const unknown = new Set<string>()

  async function release(receipt: string, queues: ReadonlySet<OldQueue>): Promise<void> {
    try {
      if (queues.size === 0) return
      // Even after an error the transaction may have committed.
      const outcome = await outcomeOf(target, receipt)
      if (outcome === 'running' || outcome === 'unknown')
        throw new Error('It is not known whether the last transaction has committed.')
      for (const queue of queues)
        await queue.run(releaseJobs, { receipt, hasMoved: outcome === 'committed' })
    } catch (error) {
      throw stillHeldError(queues, error)
    }
  }

  return {
    async transaction(work) {
      if (target.isDryRun) return target.transaction(work)
      const receipt = await createReceipt(target)
      const queues = new Set<OldQueue>()
      current = { receipt, queues }
      try {
        return await target.transaction(async (transaction) => {
          await signReceipt(transaction.runner, receipt)
          return work(transaction)
        })
      } finally {
        current = undefined
        await release(receipt, queues)
        // A receipt that is left expires, and this error must not hide that of the work.
        await removeReceipt(target, receipt).catch(() => undefined)
      }
    },
    hold(queue, jobs) {
      if (current === undefined) throw new Error('jobs can be held only in a transaction')
      current.queues.add(queue)
      return queue.run(holdJobs, {
        receipt: current.receipt,
        jobs: jobs.map(({ id, version }) => ({ id, version })),
        maxBytes: maxPayload,
      })
    },
    async recover(queue) {
      const notes: string[] = []
      for (const receipt of new Set(await queue.run(listHolds, null))) {
        const outcome = await outcomeOf(target, receipt)
        if (outcome === 'unknown') unknown.add(receipt)
        if (target.isDryRun || outcome === 'running') continue
        if (outcome === 'unknown' && !releasesUnknown) continue
        const hasMoved = outcome === 'committed'
        const { length } = await queue.run(releaseJobs, { receipt, hasMoved })
        const done = hasMoved
          ? 'They had moved, and are now deleted in Redis'
          : 'They were put back'
        if (length > 0)
          notes.push(`An earlier import held jobs of "${queue.name}": ${length}. ${done}.`)
      }
      return notes
    },
    obstacleOf(job) {
      if (job?.receipt === undefined) return undefined
      return unknown.has(job.receipt) ? HELD_ELSEWHERE : HELD
    },
  }
}

const HELD = 'held by an import that is running or was interrupted. Import again'
const HELD_ELSEWHERE =
  'held by an interrupted import into another database or schema, where it may have arrived. Import again there. To move it here all the same: --ignore held'

function stillHeldError(queues: ReadonlySet<OldQueue>, cause: unknown): DatabaseError {
  const names = [...queues].map(({ name }) => `"${name}"`).join(', ')
  const why = messageOf(cause)
  return new DatabaseError(
    `${why}\nSome jobs of ${names} may still be held in Redis, where no worker takes them. None is lost. Run this command again to release them.`,
    cause instanceof DatabaseError
      ? cause
      : { sqlstate: null, statement: null, retryable: false, outcomeUnknown: true },
    { cause },
  )
}
