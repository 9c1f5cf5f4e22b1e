import { createBatcher } from '../../database/connections/batcher.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { releaseRerunsOf } from '../../jobs/dedup/rerun-statements.ts'
import { toPlainArrayLiteral } from '../../core/array-literal.ts'
import type { Warn } from '../../core/warn.ts'
import { supersedeJobs, unmarkOvertaken } from '../../jobs/dedup/admission-statements.ts'
import { warnAboutSuperseded } from '../../jobs/dedup/dedup-warnings.ts'
import { emitCancelled } from '../../jobs/workflow/relatives.ts'
import type { SettledEventRow } from '../settle/run-events.ts'
import type { Shared } from '../worker-context.ts'

export type EndedRun = Pick<SettledEventRow, 'id' | 'kind' | 'dedup_key' | 'outcome' | 'update'>

/**
 * Makes the jobs due that waited for runs which were just settled, in a statement after the settlement. A job that is pending
 * again and has a successor ends now, instead of at its next claim.
 */
export interface FreedKeys {
  ended(rows: readonly EndedRun[]): void
  /** Resolves when all runs that ended so far were checked. Undefined if they are. */
  pending(): Promise<unknown> | undefined
  /** Resolves when no run is left to check. */
  idle(): Promise<void>
}

export interface FreedKeysOptions extends Shared<'events' | 'hintUntil'> {
  readonly lane: Lane
  readonly warnOnce?: Warn
  /** Whether a job may wait for a run of this kind. */
  readonly mayHaveWaiters: (kind: string) => boolean
  /** There are waiting jobs, for these keys or for others. */
  readonly onWaiting?: (() => void) | undefined
  readonly onFailure: (error: unknown) => void
}

export function createFreedKeys(options: FreedKeysOptions): FreedKeys {
  const { lane, mayHaveWaiters, hintUntil, onWaiting, onFailure } = options
  const releases = createBatcher<EndedRun, null>({ flush, bytes: () => 100 })
  let latest: Promise<unknown> | undefined

  async function flush(rows: readonly EndedRun[]): Promise<readonly null[]> {
    const unread = rows.filter(isUnread).map(({ id }) => id)
    if (unread.length > 0) await lane.run(unmarkOvertaken, { ids: toPlainArrayLiteral(unread) })
    const ids = rows.filter(mayBeSuperseded).map(({ id }) => id)
    if (ids.length > 0) {
      const superseded = await lane.run(supersedeJobs, { ids: toPlainArrayLiteral(ids) })
      emitCancelled(options.events, superseded)
      warnAboutSuperseded(superseded, options.warnOnce)
    }
    const keys = rows.flatMap(({ kind, dedup_key }) =>
      mayHaveWaiters(kind) ? { kind, dedup_key } : [],
    )
    if (keys.length > 0) {
      const params = { keys: JSON.stringify(keys), hint_until: hintUntil() }
      const [row] = await lane.run(releaseRerunsOf, params)
      if (row?.waiting === true) onWaiting?.()
    }
    return rows.map(() => null)
  }

  return {
    ended(rows) {
      for (const row of rows) {
        if (row.dedup_key === null) continue
        if (mayHaveWaiters(row.kind) || mayBeSuperseded(row) || isUnread(row))
          latest = releases.add(row).catch(onFailure)
      }
    },
    pending: () => (releases.size > 0 ? latest : undefined),
    idle: releases.idle,
  }
}

function isUnread({ update }: EndedRun): boolean {
  return update?.is_unread === true
}

function mayBeSuperseded({ outcome, update }: EndedRun): boolean {
  const hasEnded = outcome === 'completed' || outcome === 'dead' || outcome === 'cancelled'
  return !hasEnded && update?.reason !== 'suspend'
}
