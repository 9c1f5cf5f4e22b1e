import type { JobEvents } from '../../core/contracts/job-events.ts'
import type { Runner } from '../../database/connections/executor.ts'
import type { SelfWake } from '../../database/notifier/self-wake.ts'
import { idsText } from '../change/bulk-chunks.ts'
import { cancelChildren, findRelatives, notifyParents, scanChildren } from './child-statements.ts'
import type { RelativesRow, ScanPosition } from './child-statements.ts'
import type { CancelledRow } from '../change/cancel-statements.ts'

/**
 * What follows when a job of a workflow has ended: its parent is notified, and its children are
 * cancelled. The process that ended the job does so after the commit. Workers scan for the rest.
 */
export interface Relatives {
  /** To be called for any jobs that have ended. */
  ended(ids: readonly string[]): Promise<void>
  /** Reports those of the children that have ended. */
  notifyParents(children: readonly string[]): Promise<void>
  /** Cancels the children of those parents that have ended, and their children too. */
  cancelChildren(parents: readonly string[]): Promise<void>
  /** Checks the next open children. Returns whether there are more after them, and whether any needed work. */
  scan(): Promise<{ readonly hasMore: boolean; readonly hasFound: boolean }>
}

export interface RelativesOptions {
  readonly runner: Runner
  readonly hintUntil: () => string
  readonly events?: JobEvents | undefined
  /** Checked between two statements. What is left then is found by a scan. */
  readonly isStopped: () => boolean
  /** Wakes the loop that reads the signals for parents. */
  readonly expectSignals?: SelfWake | undefined
}

// One more than is promised, so that 10 000 need no second scan.
const SCAN_SIZE = 10_001
const START_POSITION: ScanPosition = { parent_id: '', name: '', position: 0 }
const CANCEL = { most: 1_000, states: '{pending,running}', by: null, why: 'its parent has ended' }

export function createRelatives(options: RelativesOptions): Relatives {
  const { runner, hintUntil, events, isStopped } = options
  let scannedTo = START_POSITION

  async function notify(children: readonly string[]): Promise<void> {
    const params = { ids: idsText(children), hint_until: hintUntil() }
    const onNotified = options.expectSignals?.()
    const [row] = await runner.run(notifyParents, params)
    onNotified?.(row?.notified ?? 0)
  }

  async function cancel(parents: readonly string[]): Promise<void> {
    do {
      const rows = await runner.run(cancelChildren, { ...CANCEL, parents: idsText(parents) })
      if (rows.length === 0) return
      await ended(emitCancelled(events, rows))
    } while (!isStopped())
  }

  async function ended(ids: readonly string[]): Promise<void> {
    if (ids.length === 0) return
    const [row] = await runner.run(findRelatives, { ids: idsText(ids) })
    if (row !== undefined) await follow(row)
  }

  async function follow({ children, parents }: RelativesRow): Promise<void> {
    if (children !== null) await notify(children.split(','))
    if (parents !== null) await cancel(parents.split(','))
  }

  return {
    ended,
    notifyParents: notify,
    async cancelChildren(parents) {
      const [row] = await runner.run(findRelatives, { ids: idsText(parents) })
      if (row !== undefined) await follow({ ...row, children: null })
    },
    async scan() {
      const [row] = await runner.run(scanChildren, { ...scannedTo, most: SCAN_SIZE })
      const hasMore = row?.looked_at === SCAN_SIZE
      scannedTo = hasMore ? row : START_POSITION
      if (row === undefined) return { hasMore, hasFound: false }
      await follow(row)
      return { hasMore, hasFound: (row.children ?? row.parents) !== null }
    },
  }
}

/**
 * Emits an event for each job that a cancel has ended, and returns their ids. Running jobs only got a cancel request.
 */
export function emitCancelled(
  events: JobEvents | undefined,
  rows: readonly CancelledRow[],
): readonly string[] {
  return rows.flatMap(({ job_id: id, kind, queue, run }) => {
    if (kind === null || queue === null) return []
    events?.emit('cancelled', { id, kind, queue, run: run ?? 0 })
    return [id]
  })
}
