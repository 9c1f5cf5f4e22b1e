import { decodeJson } from '../../core/json.ts'
import type { Runner } from '../../database/connections/executor.ts'
import { pollSignals, WAKE_BATCH_SIZE, wakeJobs } from './signal-statements.ts'

/** A new signal for a job that is running. */
export type RunSignal = readonly [job: string, name: string, id: string]

export interface WakeOptions {
  readonly runner: Runner
  readonly hintUntil: () => string
  readonly worker: string
  readonly gatherMs: number
  /** Nothing suggests that there are new signals. */
  readonly isPoll?: boolean
  readonly isStopped: () => boolean
}

export interface Woken {
  readonly woken: number
  /** How many signals stay new, and need another pass. */
  readonly kept: number
  /** Those of them that are for runs of this worker. */
  readonly forRuns: readonly RunSignal[]
  readonly hasChildren: boolean
}

/** One pass over all new signals: makes their suspended jobs due. Any worker does this. */
export async function wakeSuspended(options: WakeOptions): Promise<Woken> {
  const { runner, hintUntil, worker, gatherMs: gather_ms } = options
  const forRuns: RunSignal[] = []
  const total = { woken: 0, kept: 0, forRuns, hasChildren: false }
  const [polled] = options.isPoll === true ? await runner.run(pollSignals, {}) : []
  if (polled?.has_signals === false) return { ...total, hasChildren: polled.has_children }
  let after = '0'
  while (!options.isStopped()) {
    const [row] = await runner.run(wakeJobs, { after, worker, gather_ms, hint_until: hintUntil() })
    if (row === undefined) break
    total.woken += row.woken
    total.kept += row.kept
    total.hasChildren = row.has_children
    // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- the statement builds this JSON
    forRuns.push(...(decodeJson(row.for_runs ?? '[]') as readonly RunSignal[]))
    if (row.last === null || row.looked_at < WAKE_BATCH_SIZE) break
    after = row.last
  }
  return total
}
