import { createBatcher } from '../../database/connections/batcher.ts'
import type { Lane } from '../../database/connections/executor.ts'
import { releaseRerunsOf } from '../../jobs/dedup/rerun-statements.ts'
import type { SettledRow } from '../settle/settle-statements.ts'

/** Makes the jobs due that waited for runs which were just settled, in a statement after the settlement. */
export interface FreedKeys {
  ended(rows: readonly SettledRow[]): void
  /** Resolves when all runs that ended so far were checked. */
  idle(): Promise<void>
}

export interface FreedKeysOptions {
  readonly lane: Lane
  /** Whether a job may wait for a run of this kind. */
  readonly mayHaveWaiters: (kind: string) => boolean
  readonly hintUntil: () => string
  /** There are waiting jobs, for these keys or for others. */
  readonly onWaiting?: (() => void) | undefined
  readonly onFailure: (error: unknown) => void
}

interface Key {
  readonly kind: string
  readonly dedup_key: string
}

export function createFreedKeys(options: FreedKeysOptions): FreedKeys {
  const { lane, mayHaveWaiters, hintUntil, onWaiting, onFailure } = options
  const releases = createBatcher<Key, null>({ flush: release, bytes: () => 100 })

  async function release(keys: readonly Key[]): Promise<readonly null[]> {
    const params = { keys: JSON.stringify(keys), hint_until: hintUntil() }
    const [row] = await lane.run(releaseRerunsOf, params)
    if (row?.waiting === true) onWaiting?.()
    return keys.map(() => null)
  }

  return {
    ended(rows) {
      for (const { kind, dedup_key } of rows) {
        if (dedup_key === null || !mayHaveWaiters(kind)) continue
        releases.add({ kind, dedup_key }).catch(onFailure)
      }
    },
    idle: releases.idle,
  }
}
